{{- if .Values.upgradeCheck.enabled }}
{{- $name := include "jackdaw.name" . }}
{{- /* A rollback does not wait for other pods, because Helm leaves a release pending after a rejected rollback. */}}
{{- range $action, $wait := dict "upgrade" .Values.upgradeCheck.waitSeconds "rollback" 0 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "jackdaw.metadata" (list $ (print $name "-check-" $action)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-{{ $action }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add $wait 210 }}
  template:
    metadata:
      labels:
        {{- include "jackdaw.selector" (list $ "check-upgrade") | nindent 8 }}
    spec:
      {{- include "jackdaw.pod" $ | nindent 6 }}
      restartPolicy: Never
      {{- range $field, $value := pick $.Values.brokers "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
        - name: check-upgrade
          {{- include "jackdaw.container" $ | nindent 10 }}
          {{- include "jackdaw.command" (list $ "status" "check-upgrade") | nindent 10 }}
          envFrom:
            - prefix: INSTALLED_
              configMapRef: {name: {{ $name }}-installed, optional: true}
            - prefix: INSTALLED_
              configMapRef: {name: {{ $name }}-running, optional: true}
          env:
            {{- include "jackdaw.env" $ | nindent 12 }}
            - {name: ACTION, value: {{ $action }}}
            - {name: NAME, value: {{ $name }}}
            - {name: NAMESPACE, value: {{ quote $.Release.Namespace }}}
            - {name: DELETE_PODS, value: {{ include "jackdaw.deletePods" $ | quote }}}
            - {name: QUORUM, value: {{ include "jackdaw.quorum" $ | quote }}}
            - {name: BROKERS, value: {{ quote $.Values.brokers.replicas }}}
            - {name: CONTROLLERS, value: {{ quote $.Values.controllers.replicas }}}
            - {name: WAIT_SECONDS, value: {{ int $wait | quote }}}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            {{- include "jackdaw.mounts" $ | nindent 12 }}
      # Argo CD also runs this Job before the first installation, which may be what creates the Secrets.
      volumes:
        {{- include "jackdaw.volumes" (list $ true) | nindent 8 }}
{{- end }}
{{- end }}
