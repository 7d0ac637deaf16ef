{{- $policy := .Values.networkPolicy | default dict }}
{{- $isDefault := not (kindIs "bool" $policy.enabled) }}
{{- if or $policy.enabled (and $isDefault (not (include "jackdaw.otherPolicy" .))) }}
{{- $name := include "jackdaw.name" . }}
{{- /* A rule without peers would allow all of them, so an empty list gets no rule. */}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "jackdaw.labels" . | nindent 6 }}
    {{- if $isDefault }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [broker, controller]}
    {{- end }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}, {port: 9094}]
      from:
        - podSelector:
            matchLabels:
              {{- include "jackdaw.labels" . | nindent 14 }}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [broker, controller, check-upgrade, apply]}
    {{- if $isDefault }}
    # The ranges keep the ports of sidecars open. The chart's own are listed too, for network plugins that ignore endPort.
    - ports: [{port: 8081}, {port: 9092}, {port: 9404}, {port: 1, endPort: 9091}, {port: 9095, endPort: 65535}]
    {{- else }}
    - ports: [{port: 9092}, {port: 8081}]
      from:
        - podSelector:
            matchLabels:
              {{- include "jackdaw.labels" . | nindent 14 }}
        {{- range $policy.clients }}
        - {{ toJson . }}
        {{- end }}
    {{- range $port, $peers := dict "8080" $policy.console "9404" $policy.metrics }}
    {{- if $peers }}
    - ports: [{port: {{ $port }}}]
      from: {{ toJson $peers }}
    {{- end }}
    {{- end }}
    {{- if .Values.external.enabled }}
    # A Service may replace the client's address, so this port cannot be restricted here.
    - ports: [{port: 9095}]
    {{- end }}
    {{- end }}
{{- end }}
