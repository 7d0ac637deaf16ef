{{- if (.Values.networkPolicy).enabled }}
{{- $name := include "jackdaw.name" . }}
{{- $policy := .Values.networkPolicy }}
{{- /* A rule without peers would allow all of them, so an empty list gets no rule. */}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "jackdaw.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}, {port: 9094}]
      from:
        - podSelector:
            matchLabels:
              {{- include "jackdaw.labels" . | nindent 14 }}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [broker, controller, check-upgrade, apply]}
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
