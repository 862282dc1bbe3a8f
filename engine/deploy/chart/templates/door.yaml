{{- /* The doors keep running while the nodes are stopped, so that admitted buyers still pass. */}}
{{- $door := .Values.door | default dict }}
{{- if $door.enabled }}
{{- $name := print (include "sluice.name" .) "-door" }}
{{- $labels := include "sluice.labels" (list . "door") }}
{{- if not $door.args }}{{ fail "set door.args to the flags of the door, such as --upstream, and door.rules to its rules" }}{{ end }}
{{- $scheme := ternary "HTTPS" "HTTP" (contains "--tls-certificate" (join " " $door.args)) }}
{{- $defaults := dict "resources" (dict "requests" (dict "cpu" "1" "memory" "256Mi"))
  "autoscaler" (dict "minReplicas" 2 "maxReplicas" 20 "metrics" (list (dict "type" "Resource"
    "resource" (dict "name" "cpu" "target" (dict "type" "Utilization" "averageUtilization" 50))))) }}
{{- $door = mergeOverwrite $defaults (deepCopy $door) }}
{{- if $door.rules }}
{{- /* A whole folder is mounted, because Kubernetes never updates a file with a subPath. */}}
{{- $_ := set $door "args" (append $door.args "--rules=/etc/sluice-door/rules.toml") }}
{{- $_ = set $door "volumes" (append ($door.volumes | default list) (dict "name" "door-rules" "configMap" (dict "name" $name))) }}
{{- $_ = set $door "volumeMounts" (append ($door.volumeMounts | default list) (dict "name" "door-rules" "mountPath" "/etc/sluice-door" "readOnly" true)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
data:
  rules.toml: {{ toJson $door.rules }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  # The autoscaler owns `replicas`, so an upgrade must not set it.
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    {{- include "sluice.pod" (dict "root" . "component" "door" "values" $door "account" "door"
      "env" $door.env "volumes" $door.volumes "mounts" $door.volumeMounts
      "spec" (include "sluice.spread" (list . "door" "ScheduleAnyway") | fromYaml)) | nindent 4 }}
          args: {{ concat (list "door" "--listen=0.0.0.0:7280" "--metrics-listen=0.0.0.0:7281" "--drain-delay=5s") $door.args | toJson }}
          ports:
            - {name: door, containerPort: 7280}
            - {name: metrics, containerPort: 7281}
          livenessProbe:
            httpGet: {path: /metrics, port: metrics, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
          # A door is ready when it has its keys, and stays ready while the cluster is away.
          readinessProbe:
            httpGet: {path: /_sluice/health, port: door, scheme: {{ $scheme }}}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 5
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  {{- toYaml $door.autoscaler | nindent 2 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- $labels | nindent 6 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ dig "service" "annotations" dict $door | toJson }}
spec:
  {{- $type := dig "service" "type" "ClusterIP" $door }}
  type: {{ $type }}
  {{- if ne $type "ClusterIP" }}
  # Otherwise all visitors would have the addresses of a few machines, and share their limits.
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: door, port: {{ dig "service" "port" 7280 $door }}, targetPort: 7280}
{{- end }}
