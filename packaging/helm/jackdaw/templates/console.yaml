{{- if .Values.console.enabled }}
{{- $name := print (include "jackdaw.name" .) "-console" }}
{{- $selector := include "jackdaw.selector" (list . "console") }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
data:
  command.properties: |
    security.protocol={{ include "jackdaw.protocol" . }}
    {{- if .Values.auth.secretName }}
    sasl.mechanism=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    {{- end }}
    {{- if .Values.tls.secretName }}
    ssl.truststore.location=/etc/jackdaw/tls/ca.crt
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
spec:
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "jackdaw.metadata" (list . $name) | nindent 2 }}
spec:
  # Sessions are stored in the memory of one process.
  replicas: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector | nindent 8 }}
    spec:
      {{- include "jackdaw.pod" . | nindent 6 }}
      {{- range $field, $value := pick .Values.brokers "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
        - name: console
          {{- include "jackdaw.container" . | nindent 10 }}
          command: [jackdaw]
          args:
            - console
            - --listen=0.0.0.0:8080
            - --bootstrap-server={{ include "jackdaw.host" . }}:9092
            - --command-config=/etc/jackdaw/console/command.properties
            {{- if .Values.auth.secretName }}
            - --kafka-auth
            {{- end }}
            {{- with include "jackdaw.registry" . }}
            - --schema-registry={{ . }}
            {{- end }}
            {{- if .Values.console.readOnly }}
            - --read-only
            {{- end }}
            {{- range .Values.console.allowHosts }}
            - {{ print "--allow-host=" . | quote }}
            {{- end }}
          {{- with .Values.console.tokenSecretName }}
          env:
            - name: JACKDAW_CONSOLE_TOKEN
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token}}
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /sign-in, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.console.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/jackdaw/console, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/jackdaw/tls, readOnly: true}
            {{- end }}
      # The console gets neither the private key nor a password.
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            items:
              - {key: ca.crt, path: ca.crt}
        {{- end }}
{{- end }}
