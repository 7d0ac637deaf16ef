{{- /* A Service, a disruption budget and a StatefulSet for the brokers, and the same for dedicated controllers. */}}
{{- $dedicated := .Values.controllers.dedicated }}
{{- range $component := ternary (list "broker" "controller") (list "broker") $dedicated }}
{{- $isBroker := eq $component "broker" }}
{{- $pool := ternary $.Values.brokers $.Values.controllers $isBroker }}
{{- $name := print (include "jackdaw.name" $) (ternary "" "-controller" $isBroker) }}
{{- $selector := include "jackdaw.selector" (list $ $component) }}
{{- $voters := ternary 0 $.Values.controllers.replicas (and $isBroker $dedicated) }}
{{- $restores := and (gt (int $voters) 0) (default false ($.Values.restore).enabled) }}
{{- $hasRegistry := and $isBroker ($.Values.schemaRegistry).enabled }}
{{- $externalSecret := and $isBroker $.Values.external.enabled $.Values.external.tlsSecretName }}
{{- $ports := dict }}
{{- if $isBroker }}{{ $ports = dict "client" 9092 "internal" 9094 }}{{ end }}
{{- if $voters }}{{ $_ := set $ports "controller" 9093 }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "jackdaw.metadata" (list $ $name) | nindent 2 }}
spec:
  clusterIP: None
  # A node needs its peers to become ready, and a broker that is outside one ISR may still lead other partitions.
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    {{- range $port, $number := $ports }}
    - {name: tcp-{{ $port }}, port: {{ $number }}}
    {{- end }}
    - {name: http-metrics, port: 9404}
    {{- if $hasRegistry }}
    - {name: tcp-registry, port: 8081}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "jackdaw.metadata" (list $ $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "jackdaw.metadata" (list $ $name) | nindent 2 }}
spec:
  replicas: {{ $pool.replicas }}
  serviceName: {{ $name }}
  # No pod becomes ready until all voters are running. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ $.Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (fromYaml $selector) $.Values.podLabels | toJson }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "jackdaw.pod" $ | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $.Values.terminationGracePeriodSeconds $.Values.stopWaitSeconds }}
      {{- range $field, $value := merge (pick $pool "nodeSelector" "tolerations" "affinity") (pick $.Values "serviceAccountName" "priorityClassName") }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $policy := dict "topology.kubernetes.io/zone" $.Values.spread.zones "kubernetes.io/hostname" $.Values.spread.hosts }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $policy }}
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
        {{- end }}
      {{- /* The restore has the node's settings, variables and mounts, but no probe limits its time. */}}
      {{- range $script := ternary (list "restore" "start") (list "start") $restores }}
      {{- $isNode := eq $script "start" }}
      {{ ternary "containers" "initContainers" $isNode }}:
        - name: {{ ternary "jackdaw" "restore" $isNode }}
          {{- include "jackdaw.container" $ | nindent 10 }}
          {{- include "jackdaw.command" (list $ "node" $script) | nindent 10 }}
          args:
            {{- include "jackdaw.settings" $ | trim | nindent 12 }}
            {{- if $isBroker }}
            - --override=inter.broker.listener.name=INTERNAL
            {{- end }}
            {{- if $hasRegistry }}
            {{- $_ := set $ports "registry" 8081 }}
            - --override=schema.registry.listener=:8081
            - --override=schema.registry.security.listener=CLIENT
            {{- end }}
            {{- if $externalSecret }}
            - --override=listener.name.external.ssl.keystore.location=/run/jackdaw/external-keystore.pem
            {{- end }}
            {{- if not $isNode }}
            {{- range prepend (default (list) $.Values.restore.args) (print "--from=" (get $.Values.config "remote.log.storage.url")) }}
            - {{ replace "$" "$$" . | toJson }}
            {{- end }}
            {{- end }}
          env:
            {{- include "jackdaw.env" $ | nindent 12 }}
            - {name: COMPONENT, value: {{ $component }}}
            - {name: FIRST_ID, value: {{ ternary "0" "9000" $isBroker | quote }}}
            - {name: STOP_WAIT_SECONDS, value: {{ int $.Values.stopWaitSeconds | quote }}}
            - {name: VOTERS, value: {{ quote $voters }}}
            {{- if $restores }}
            - {name: RESTORES, value: "true"}
            {{- end }}
            - {name: POD_DOMAIN, value: {{ $name }}.{{ include "jackdaw.domain" $ }}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- if and $isBroker $.Values.external.enabled }}
            {{- $isNodePort := eq $.Values.external.type "NodePort" }}
            {{- $_ := set $ports "external" 9095 }}
            - {name: EXTERNAL_HOST, value: {{ quote $.Values.external.host }}}
            - {name: EXTERNAL_PORT, value: {{ ternary $.Values.external.firstNodePort $.Values.external.port $isNodePort | quote }}}
            - {name: EXTERNAL_PORT_STEP, value: {{ ternary "1" "0" $isNodePort | quote }}}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
            {{- range $.Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- if $isNode }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
            - {name: metrics, containerPort: 9404}
          # /livez succeeds during log recovery too, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # Rolling updates and the disruption budget wait for this probe. No Service depends on it.
          readinessProbe:
            httpGet: {path: /readyz/isr, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            {{- include "jackdaw.preStop" $ | nindent 12 }}
          {{- end }}
          resources: {{ toJson $pool.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/jackdaw}
            {{- include "jackdaw.mounts" $ | nindent 12 }}
            {{- if $externalSecret }}
            - {name: external-tls, mountPath: /etc/jackdaw/external-tls, readOnly: true}
            {{- end }}
            {{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      {{- end }}
      volumes:
        {{- include "jackdaw.volumes" (list $ false) | nindent 8 }}
        {{- with $externalSecret }}
        - name: external-tls
          secret:
            secretName: {{ quote . }}
            items:
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
        {{- end }}
        {{- range $.Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $pool.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $pool.storage.size }}
{{- end }}
