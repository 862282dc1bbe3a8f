{{- if eq (toString .Values.enabled) "false" }}
{{- fail "enabled=false works only in a subchart whose dependency has a condition, such as `condition: sluice.enabled`" }}
{{- end }}
{{- $name := include "sluice.name" . }}
{{- $labels := include "sluice.labels" (list . "node") }}
{{- if not .Values.stopped }}
{{- /* Kubernetes would delete all pods beyond nodes.replicas at once. A removed node is not ready. */}}
{{- range untilStep (int .Values.nodes.replicas) 7 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $.Release.Namespace $pod) }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- fail (print $pod " still votes. Remove its node with `sluice node remove` before you lower nodes.replicas") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ if .Values.stopped }}0{{ else }}{{ .Values.nodes.replicas }}{{ end }}
  # No node is ready alone.
  podManagementPolicy: Parallel
  {{- if include "sluice.hasRollout" . }}
  # A rolling update would delete the last pod even while the first one is down. See rollout.yaml.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- end }}
  minReadySeconds: {{ .Values.nodes.minReadySeconds }}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "sluice.claim" . | nindent 8 }}
  template:
    {{- $volumes := list }}
    {{- $mounts := list (dict "name" "data" "mountPath" "/var/lib/sluice") }}
    {{- /* The pod of the rollout creates this mark. */}}
    {{- if include "sluice.hasRollout" . }}
    {{- $mark := dict "name" (print $name "-founded") "optional" true "items" (list (dict "key" "founded" "path" "founded")) }}
    {{- $volumes = list (dict "name" "founded" "projected" (dict "defaultMode" 288 "sources" (list (dict "configMap" $mark)))) }}
    {{- $mounts = append $mounts (dict "name" "founded" "mountPath" "/etc/sluice-founded" "readOnly" true) }}
    {{- end }}
    {{- include "sluice.pod" (dict "root" . "component" "node" "values" .Values.nodes "account" "admin"
      "keys" (list "accounts.toml" "cluster.secret" "backup.key")
      "config" (include "sluice.nodeConfig" .)
      "spec" (include "sluice.spread" (list . "node" "DoNotSchedule") | fromYaml)
      "volumes" $volumes "mounts" $mounts) | nindent 4 }}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SLUICE_PEERS_ADVERTISE, value: "$(POD).{{ include "sluice.domain" . }}:7401"}
            {{- if $volumes }}
            # An older image ignores a variable, but would refuse the setting in its file.
            - {name: SLUICE_PEERS_FOUNDED_MARK, value: /etc/sluice-founded/founded}
            {{- end }}
            # For `kubectl exec`.
            - {name: SLUICE_OPS, value: "$(POD).{{ include "sluice.domain" . }}:7480"}
            - {name: SLUICE_CLUSTER, value: {{ include "sluice.addresses" (list . 7401) | quote }}}
          args: [serve]
          ports:
            - {name: redis, containerPort: 7379}
            - {name: https, containerPort: 7380}
            - {name: client, containerPort: 7400}
            - {name: peers, containerPort: 7401}
            - {name: ops, containerPort: 7480}
          {{- /* The disruption budget counts ready pods, so a ready pod must be a full voter. */}}
          {{- include "sluice.probes" "/servez?voter" | nindent 10 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  # The nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: client, port: 7400}
    - {name: peers, port: 7401}
    - {name: ops, port: 7480}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson .Values.nodes.service.annotations }}
spec:
  type: {{ .Values.nodes.service.type }}
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: tls-redis, port: 7379}
    - {name: https, port: 7380}
    - {name: client, port: 7400}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
