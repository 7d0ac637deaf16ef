{{- /* A hook applies the documents, so that an invalid one stops no node, and a changed one restarts none. */}}
{{- $apply := .Values.apply | default dict }}
{{- if and (or $apply.documents $apply.secretName) (not (.Values.restore).enabled) }}
{{- $name := print (include "jackdaw.name" .) "-apply" }}
{{- $wait := $apply.waitSeconds | default 240 | int }}
{{- $sources := dict }}
{{- with $apply.secretName }}{{ $_ := set $sources "secret" . }}{{ end }}
{{- with $apply.documents }}
{{- $_ := set $sources "values" $name }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "jackdaw.metadata" (list $ $name) | nindent 2 }}
data:
  documents: {{ b64enc . | quote }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add $wait 600 }}
  template:
    metadata:
      labels:
        {{- include "jackdaw.selector" (list . "apply") | nindent 8 }}
    spec:
      {{- include "jackdaw.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- range $field, $value := pick .Values.brokers "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
        - name: apply
          {{- include "jackdaw.container" . | nindent 10 }}
          {{- include "jackdaw.command" (list . "apply") | nindent 10 }}
          args: {{ prepend (default (list) $apply.args) (printf "--wait=%ds" $wait) | toJson }}
          env:
            {{- include "jackdaw.env" . | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            {{- include "jackdaw.mounts" . | nindent 12 }}
            {{- range $source, $_ := $sources }}
            - {name: {{ $source }}, mountPath: /etc/jackdaw/apply/{{ $source }}, readOnly: true}
            {{- end }}
      volumes:
        {{- include "jackdaw.volumes" (list . false) | nindent 8 }}
        {{- range $source, $secret := $sources }}
        - {name: {{ $source }}, secret: {secretName: {{ quote $secret }}}}
        {{- end }}
{{- end }}
