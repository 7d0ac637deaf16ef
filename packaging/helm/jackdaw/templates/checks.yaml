{{- /* Rules between values, and between the values and the installed release. This file renders nothing. */}}
{{- $name := include "jackdaw.name" . }}
{{- $brokers := int .Values.brokers.replicas }}
{{- $controllers := int .Values.controllers.replicas }}

{{- if not .Values.image.repository }}
  {{- fail "Set image.repository. Build the image with `docker build .`, and push it to your registry." }}
{{- end }}

{{- /* A StatefulSet whose name has more than 52 characters is accepted, but cannot create pods. */}}
{{- if or (gt (len $name) 41) (not (regexMatch "^[a-z][a-z0-9-]*$" $name)) }}
  {{- fail (printf "Choose another release name: %s must begin with a-z, and have no dot and at most 41 characters." $name) }}
{{- end }}

{{- with include "jackdaw.installed" . | fromJson }}
  {{- $discard := printf "To discard the data instead, uninstall the release and run: kubectl delete pvc,configmap -n %s -l app.kubernetes.io/name=jackdaw,app.kubernetes.io/instance=%s" $.Release.Namespace $.Release.Name }}
  {{- if ne .QUORUM (include "jackdaw.quorum" $) }}
    {{- fail (printf "The controllers cannot change: the volumes belong to %s. Restore these values. %s" .QUORUM $discard) }}
  {{- end }}
  {{- if and $.Release.IsInstall (lt $brokers (int .BROKERS)) }}
    {{- fail (printf "The volumes of %s brokers remain from an earlier installation. Install with brokers.replicas=%s, and drain brokers before you remove them. %s" .BROKERS .BROKERS $discard) }}
  {{- end }}
{{- end }}

{{- if and (not .Values.controllers.dedicated) (lt $brokers $controllers) }}
  {{- fail (printf "brokers.replicas=%d is less than controllers.replicas=%d, but the first brokers are the controllers and cannot be removed. For a new, smaller cluster, set controllers.replicas=1." $brokers $controllers) }}
{{- end }}

{{- if and (eq $controllers 1) (or (gt $brokers 1) .Values.controllers.dedicated) (not .Values.controllers.allowSingle) }}
  {{- fail "With controllers.replicas=1, the loss of one volume loses the metadata of all brokers. Install with 3 controllers, or set controllers.allowSingle=true." }}
{{- end }}

{{- range $key, $value := .Values.config }}
  {{- if and (regexMatch "(password|secret[._a-z]*\\.key|secret|jaas\\.config|keystore\\.key)$" $key) (not (contains "${" (toString $value))) }}
    {{- $variable := $key | upper | replace "_" "__" | replace "-" "___" | replace "." "_" }}
    {{- fail (printf "config would show %s in the pods' arguments. Set KAFKA_%s in extraEnv, with a secretKeyRef." $key $variable) }}
  {{- end }}
{{- end }}

{{- if and (.Values.restore).enabled (not (get .Values.config "remote.log.storage.url")) }}
  {{- fail "restore.enabled needs the bucket. Set remote.log.storage.url in config." }}
{{- end }}

{{- with .Values.external }}
  {{- if and .enabled .tlsSecretName (not $.Values.tls.secretName) }}
    {{- fail "external.tlsSecretName replaces only the certificate of the external listener. Set tls.secretName too, which enables TLS." }}
  {{- end }}
  {{- if and .enabled (.bootstrap).enabled (eq .type "NodePort") }}
    {{- $id := sub .bootstrap.nodePort .firstNodePort | int }}
    {{- if has $id (until $brokers) }}
      {{- fail (printf "external.bootstrap.nodePort=%d is the port of broker %d. Choose another one." (int .bootstrap.nodePort) $id) }}
    {{- end }}
  {{- end }}
  {{- if and .enabled $.Values.auth.secretName (not $.Values.tls.secretName) (not .allowClearTextPasswords) }}
    {{- fail "External clients would send their passwords in clear text. Set tls.secretName, or external.allowClearTextPasswords=true." }}
  {{- end }}
  {{- if and .enabled (not $.Values.auth.secretName) (not .allowUnauthenticated) }}
    {{- fail "external.enabled would give full access to every client that reaches the port. Set auth.secretName, or external.allowUnauthenticated=true." }}
  {{- end }}
  {{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
    {{- fail "Each load balancer needs its own DNS name. Set external.host to a pattern such as kafka-{id}.example.com." }}
  {{- end }}
{{- end }}

{{- with .Values.console }}
  {{- if and .enabled (not $.Values.auth.secretName) (not .tokenSecretName) }}
    {{- fail "The console requires authentication. Set console.tokenSecretName or auth.secretName." }}
  {{- end }}
  {{- if and .enabled $.Values.auth.secretName .tokenSecretName }}
    {{- fail "With auth.secretName, users sign in to the console with their Kafka passwords. Remove console.tokenSecretName." }}
  {{- end }}
{{- end }}

{{- if not (or .Values.auth.secretName .Values.auth.allowUnauthenticated) }}
  {{- fail "Without authentication, every pod that reaches a broker has full access. Set auth.secretName, or auth.allowUnauthenticated=true. The upgrade of a release without authentication needs the latter." }}
{{- end }}
