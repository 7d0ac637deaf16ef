{{- if .Values.external.enabled }}
{{- $name := include "jackdaw.name" . }}
{{- $external := .Values.external }}
{{- $ids := until (int .Values.brokers.replicas) | toStrings }}
{{- if ($external.bootstrap).enabled }}{{ $ids = append $ids "bootstrap" }}{{ end }}
{{- range $id := $ids }}
{{- $isBootstrap := eq $id "bootstrap" }}
{{- $annotations := $external.annotations }}
{{- if $isBootstrap }}{{ $annotations = $external.bootstrap.annotations | default $annotations }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "jackdaw.metadata" (list $ (printf "%s-%s-external" $name $id)) | nindent 2 }}
  {{- with $annotations }}
  annotations: {{ toJson . | replace "{id}" $id }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A broker that is outside one ISR may still lead other partitions.
  publishNotReadyAddresses: true
  {{- if and (eq $external.type "LoadBalancer") $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
  selector:
    {{- include "jackdaw.selector" (list $ "broker") | nindent 4 }}
    {{- if not $isBootstrap }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
    {{- end }}
  ports:
    - name: tcp-external
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ if $isBootstrap }}{{ $external.bootstrap.nodePort }}{{ else }}{{ add $external.firstNodePort $id }}{{ end }}
      {{- end }}
{{- end }}
{{- end }}
