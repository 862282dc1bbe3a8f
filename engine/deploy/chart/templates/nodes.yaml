{{- $name := include "sluice.name" . }}
{{- $labels := include "sluice.labels" (list . "node") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ if .Values.stopped }}0{{ else }}{{ .Values.nodes.replicas }}{{ end }}
  # No node is ready alone. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.nodes.minReadySeconds }}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "sluice.claim" . | nindent 8 }}
  template:
    {{- include "sluice.pod" (dict "root" . "component" "node" "values" .Values.nodes "account" "admin"
      "keys" (list "accounts.toml" "cluster.secret" "backup.key")
      "config" (include "sluice.nodeConfig" .)
      "spec" (include "sluice.spread" (list . "node" "DoNotSchedule") | fromYaml)
      "mounts" (list (dict "name" "data" "mountPath" "/var/lib/sluice"))) | nindent 4 }}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SLUICE_PEERS_ADVERTISE, value: "$(POD).{{ include "sluice.domain" . }}:7401"}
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
          {{- include "sluice.probes" . | nindent 10 }}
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
