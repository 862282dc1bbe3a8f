{{- if include "sluice.hasRollout" . }}
{{- $name := include "sluice.name" . }}
{{- $labels := include "sluice.labels" (list . "rollout") }}
{{- /* The pods run where the nodes may. `--reuse-values` keeps an older release without `rollout`. */}}
{{- $values := deepCopy (.Values.rollout | default dict) }}
{{- $_ := set $values "resources" ($values.resources | default (dict
  "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "memory" "128Mi"))) }}
{{- $spec := pick (.Values.nodes.podSpec | default dict) "nodeSelector" "tolerations" "priorityClassName" "imagePullSecrets" }}
{{- $_ := set $spec "automountServiceAccountToken" true }}
{{- $pod := dict "root" . "values" $values "account" "admin" }}

{{- if not .Values.stopped }}
{{- $pods := list }}
{{- range until (int .Values.nodes.replicas) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{ include "sluice.serviceAccount" (dict "root" . "name" (print $name "-rollout") "annotations" dict) }}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-rollout
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  # The old pod ends first. So an image that does not start reaches no node.
  strategy: {type: Recreate}
  # The pod is ready when the rollout is done, which can take any time. This value means "never".
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    {{- include "sluice.pod" (merge (dict "component" "rollout"
      "spec" (merge (dict "serviceAccountName" (print $name "-rollout")) $spec)) $pod) | nindent 4 }}
            - {name: SLUICE_CLUSTER, value: {{ include "sluice.addresses" (list . 7401) | quote }}}
            - {name: SLUICE_MARK_FOUNDED, value: "true"}
            # Each change of the nodes makes a new pod, for which `helm --wait` waits.
            - {name: NODES_CHECKSUM, value: {{ include (print .Template.BasePath "/nodes.yaml") . | sha256sum | quote }}}
          args: [node, rollout, {{ $name }}, --done-listen=0.0.0.0:7480]
          ports:
            - {name: done, containerPort: 7480}
          readinessProbe:
            tcpSocket: {port: done}
            periodSeconds: 2
            failureThreshold: 1
{{- end }}

{{- /* A StatefulSet that Kubernetes has rolled out so far has a field that Helm 4 cannot remove. */}}
{{- if dig "spec" "updateStrategy" "rollingUpdate" dict (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{ include "sluice.serviceAccount" (dict "root" . "name" (print $name "-prepare") "annotations" $hook) }}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [patch]}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-prepare
  labels: {{- include "sluice.labels" (list . "prepare") | nindent 4 }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "1") $hook | toJson }}
spec:
  backoffLimit: 2
  template:
    {{- include "sluice.pod" (merge (dict "component" "prepare"
      "spec" (merge (dict "serviceAccountName" (print $name "-prepare") "restartPolicy" "Never") $spec)) $pod) | nindent 4 }}
          args: [node, rollout, {{ $name }}, --prepare]
{{- end }}
{{- end }}
