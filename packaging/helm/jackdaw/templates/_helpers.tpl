{{- define "jackdaw.name" -}}
{{ .Release.Name }}{{ if not (contains "jackdaw" .Release.Name) }}-jackdaw{{ end }}
{{- end }}

{{/* The DNS domain of the Services in the release's namespace. */}}
{{- define "jackdaw.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The DNS name that resolves to all brokers. */}}
{{- define "jackdaw.host" -}}
{{ include "jackdaw.name" . }}.{{ include "jackdaw.domain" . }}
{{- end }}

{{- define "jackdaw.protocol" -}}
{{ if .Values.auth.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The Schema Registry's URLs on the first three brokers, so that scaling restarts no pod. Empty if it is disabled. */}}
{{- define "jackdaw.registry" -}}
{{- if (.Values.schemaRegistry).enabled }}
{{- range until (min 3 .Values.brokers.replicas | int) -}}
{{ if . }},{{ end }}http{{ if $.Values.tls.secretName }}s{{ end }}://{{ include "jackdaw.name" $ }}-{{ . }}.{{ include "jackdaw.host" $ }}:8081
{{- end }}
{{- end }}
{{- end }}

{{/* The command that replaces the pods of all nodes at once. */}}
{{- define "jackdaw.deletePods" -}}
kubectl delete pod -n {{ .Release.Namespace }} -l app.kubernetes.io/name=jackdaw,app.kubernetes.io/instance={{ .Release.Name }},statefulset.kubernetes.io/pod-name
{{- end }}

{{/* What the metadata on the volumes depends on, as text for messages and comparisons. */}}
{{- define "jackdaw.quorum" -}}
controllers.replicas={{ .Values.controllers.replicas }} controllers.dedicated={{ .Values.controllers.dedicated }} clusterDomain={{ .Values.clusterDomain }}
{{- end }}

{{/* The data of the kept ConfigMap of installed.yaml, as JSON. It is empty if the chart is only rendered. */}}
{{- define "jackdaw.installed" -}}
{{ (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-installed" (include "jackdaw.name" .))).data | default dict | toJson }}
{{- end }}

{{- define "jackdaw.labels" -}}
app.kubernetes.io/name: jackdaw
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "jackdaw.selector" -}}
{{ include "jackdaw.labels" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/*
The name of another NetworkPolicy that may restrict connections to the nodes; empty if the chart is only rendered.
Policies add up, so the default policy would reopen the ports that this one closes.
*/}}
{{- define "jackdaw.otherPolicy" -}}
{{- $found := "" }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
  {{- $isOther := ne .metadata.name (include "jackdaw.name" $) }}
  {{- if and $isOther (has "Ingress" .spec.policyTypes) }}
    {{- $policy := . }}
    {{- range $component := list "broker" "controller" }}
      {{- $labels := merge (include "jackdaw.selector" (list $ $component) | fromYaml) $.Values.podLabels }}
      {{- $selects := true }}
      {{- range $key, $value := ($policy.spec.podSelector).matchLabels }}
        {{- $selects = and $selects (eq (get $labels $key) $value) }}
      {{- end }}
      {{- if $selects }}{{ $found = $policy.metadata.name }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $found }}
{{- end }}

{{/* Takes (list ROOT NAME). Further labels may follow. */}}
{{- define "jackdaw.metadata" -}}
{{- $ := first . -}}
name: {{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "jackdaw.labels" $ | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
  helm.sh/chart: {{ $.Chart.Name }}-{{ $.Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "jackdaw.pod" -}}
automountServiceAccountToken: false
# A Service named kafka would add KAFKA_* variables, which are settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "jackdaw.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/*
Takes (list ROOT SCRIPT...). Scripts and settings are part of the pod template, so a pod that a rolling update has not reached
keeps its own when it restarts. Kubernetes reduces each $$ to $, and then expands no variable.
*/}}
{{- define "jackdaw.command" -}}
{{- $files := (first .).Files }}
{{- $text := "" }}
{{- range prepend (rest .) "common" }}{{ $text = print $text ($files.Get (printf "scripts/%s.sh" .)) }}{{ end -}}
command:
  - bash
  - -c
  - |
    {{- $text | replace "$" "$$" | trim | nindent 4 }}
  - {{ last . }}
{{- end }}

{{/* The variables, mounts and volumes of scripts/common.sh. */}}
{{- define "jackdaw.env" -}}
- {name: PROTOCOL, value: {{ include "jackdaw.protocol" . }}}
- {name: JACKDAW_BOOTSTRAP_SERVER, value: "{{ include "jackdaw.host" . }}:9094"}
- {name: JACKDAW_COMMAND_CONFIG, value: /run/jackdaw/command.properties}
{{- with include "jackdaw.registry" . }}
- {name: HAS_REGISTRY, value: "true"}
- {name: SCHEMA_REGISTRY_URL, value: {{ quote . }}}
{{- end }}
{{- end }}

{{- define "jackdaw.mounts" -}}
- {name: run, mountPath: /run/jackdaw}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/jackdaw/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.secretName }}
- {name: users, mountPath: /etc/jackdaw/users, readOnly: true}
{{- end }}
{{- end }}

{{/* Takes (list ROOT ARE_SECRETS_OPTIONAL). */}}
{{- define "jackdaw.volumes" -}}
{{- $ := first . -}}
{{- $optional := last . -}}
- name: run
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- with $.Values.tls.secretName }}
- name: tls
  secret:
    secretName: {{ quote . }}
    optional: {{ $optional }}
    items:
      - {key: tls.crt, path: tls.crt}
      - {key: tls.key, path: tls.key}
      - {key: ca.crt, path: ca.crt}
{{- end }}
{{- with $.Values.auth.secretName }}
- name: users
  secret:
    secretName: {{ quote . }}
    optional: {{ $optional }}
{{- end }}
{{- end }}

{{/* Takes the root. Kubernetes expands no variables in the command of a hook. */}}
{{- define "jackdaw.preStop" -}}
preStop:
  exec:
    {{- include "jackdaw.command" (list . "status" "stop") | replace "$$" "$" | nindent 4 }}
{{- end }}
