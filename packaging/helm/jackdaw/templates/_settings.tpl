{{/* The settings that all nodes share, as a YAML list of arguments. */}}
{{- define "jackdaw.settings" -}}
{{- $name := include "jackdaw.name" . }}
{{- $set := ternary (print $name "-controller") $name .Values.controllers.dedicated }}
{{- $voters := list }}
{{- range until (int .Values.controllers.replicas) }}
  {{- $id := add . (ternary 9000 0 $.Values.controllers.dedicated) }}
  {{- $voters = append $voters (printf "%d@%s-%d.%s.%s:9093" $id $set . $set (include "jackdaw.domain" $)) }}
{{- end }}
{{- $protocol := include "jackdaw.protocol" . }}

{{- /* The data is in a subdirectory, because the top of a volume belongs to root and may contain lost+found. */}}
{{- $fixed := dict
  "controller.listener.names" "CONTROLLER"
  "controller.quorum.voters" (join "," $voters)
  "listener.security.protocol.map" (replace "*" $protocol "CLIENT:*,INTERNAL:*,EXTERNAL:*,CONTROLLER:*")
  "log.dirs" "/var/lib/jackdaw/data"
  "metrics.listener" ":9404"
}}
{{- if .Values.tls.secretName }}
  {{- $fixed = merge $fixed (dict
    "ssl.keystore.location" "/run/jackdaw/keystore.pem"
    "ssl.truststore.location" "/etc/jackdaw/tls/ca.crt"
  ) }}
{{- end }}
{{- if .Values.auth.secretName }}
  {{- $fixed = merge $fixed (dict
    "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    "sasl.enabled.mechanisms" "PLAIN"
    "sasl.mechanism.controller.protocol" "PLAIN"
    "sasl.mechanism.inter.broker.protocol" "PLAIN"
    "super.users" (print "User:" (prepend .Values.auth.superUsers "node" | join ";User:"))
  ) }}
{{- end }}
{{- $reserved := concat (keys $fixed) (list
  "advertised.listeners" "broker.id" "controller.quorum.bootstrap.servers" "inter.broker.listener.name" "listeners" "log.dir"
  "metadata.log.dir" "node.id" "process.roles" "sasl.jaas.config" "security.inter.broker.protocol"
) }}
{{- if (.Values.schemaRegistry).enabled }}
  {{- $reserved = concat $reserved (list "schema.registry.listener" "schema.registry.security.listener") }}
{{- end }}
{{- if .Values.external.tlsSecretName }}
  {{- $reserved = append $reserved "listener.name.external.ssl.keystore.location" }}
{{- end }}

{{- /* These are the same for any number of brokers from three, so that scaling restarts no pod. */}}
{{- $factor := min 3 .Values.brokers.replicas }}
{{- $minIsr := ternary 2 1 (eq $factor 3) }}
{{- $settings := merge (dict
  "default.replication.factor" $factor
  "min.insync.replicas" $minIsr
  "offsets.topic.replication.factor" $factor
  "share.coordinator.state.topic.min.isr" $minIsr
  "share.coordinator.state.topic.replication.factor" $factor
  "transaction.state.log.min.isr" $minIsr
  "transaction.state.log.replication.factor" $factor
) $fixed }}
{{- range $key, $value := .Values.config }}
  {{- if has $key $reserved }}
    {{- fail (printf "The chart sets %s itself: remove it from config." $key) }}
  {{- end }}
  {{- $_ := set $settings $key $value }}
{{- end }}

{{- /* Without toJson, a large number would be printed as 6.048e+08. */}}
{{- range $key, $value := $settings }}
- {{ printf "--override=%s=%s" $key (ternary $value (toJson $value) (kindIs "string" $value)) | replace "$" "$$" | toJson }}
{{- end }}
{{- end }}
