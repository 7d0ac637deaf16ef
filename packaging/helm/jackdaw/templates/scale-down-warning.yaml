{{- /*
The upgrade check sees only what Helm changes. This policy makes the API server warn every client that scales down, such as
kubectl. It cannot know the replicas, so it rejects nothing. Scaling to 0 stops the whole cluster, and needs no drain.
*/}}
{{- if and .Values.scaleDownWarning (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "jackdaw.name" . }}
{{- $policy := printf "%s.%s" $name .Release.Namespace }}
{{- $dedicated := .Values.controllers.dedicated }}
{{- $controllers := int .Values.controllers.replicas }}
{{- $brokers := int .Values.brokers.replicas }}
{{- $votersName := print $name (ternary "-controller" "" $dedicated) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "jackdaw.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote .Release.Namespace }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: {{ list $name $votersName | uniq | toJson }}
  variables:
    # A Scale object omits 0.
    - {name: before, expression: "oldObject.spec.?replicas.orValue(0)"}
    - {name: after, expression: "object.spec.?replicas.orValue(0)"}
    - {name: isScaled, expression: "variables.after != variables.before && variables.after > 0"}
    # A cluster that was scaled to 0 may have all the brokers of the release.
    - {name: brokers, expression: "variables.before > 0 ? variables.before : {{ $brokers }}"}
    - {name: removesVoters, expression: "request.name == '{{ $votersName }}' && variables.after < {{ $controllers }}"}
    - {name: removesBrokers, expression: "request.name == '{{ $name }}' && variables.after < variables.brokers"}
  validations:
    - expression: "!(variables.isScaled && variables.removesVoters)"
      message: >-
        The first {{ $controllers }} pods of {{ $votersName }} are the controllers, and cannot be removed.
        Restore them: kubectl scale -n {{ .Release.Namespace }} statefulset/{{ $votersName }} --replicas={{ ternary $controllers $brokers $dedicated }}
    - expression: "!(variables.isScaled && variables.removesBrokers && !variables.removesVoters)"
      messageExpression: >-
        'This stops the brokers from id ' + string(variables.after) + ' on. If they are not drained, their partitions lose replicas
        or go offline. In that case, scale back to ' + string(variables.brokers) + ', and drain each broker first:
        kubectl exec -n {{ .Release.Namespace }} {{ $name }}-0 -- jackdaw broker drain ' + string(variables.brokers - 1) + ' --yes'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "jackdaw.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Warn]
{{- end }}
