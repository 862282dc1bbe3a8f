{{- if include "sluice.isRestoring" . }}
{{- $restore := .Values.restore }}
{{- $pod := printf "%s-%d" (include "sluice.name" .) (int $restore.pod) }}
{{- $claim := print "data-" $pod }}
{{- $source := $restore.survivor | default .Values.backup.claim | required "restore.file needs backup.claim" }}
{{- if and $restore.file $restore.survivor }}{{ fail "set restore.file or restore.survivor, not both" }}{{ end }}
{{- if eq $source $claim }}{{ fail "restore.pod is the survivor: choose another pod" }}{{ end }}
{{- if ge (int $restore.pod) (int .Values.nodes.replicas) }}{{ fail "restore.pod must be less than nodes.replicas" }}{{ end }}
{{- if not .Values.stopped }}{{ fail "a restore needs stopped=true. After it, clear restore.file and restore.survivor" }}{{ end }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
{{- fail (print "the claim " $claim " exists. If the restore is done, clear restore.file and restore.survivor. Otherwise choose another restore.pod, or delete the claim") }}
{{- end }}
{{- $args := ternary (list "restore" (print "/source/" $restore.file)) (list "recover" "/source/sluice-data") (empty $restore.survivor) }}
# The StatefulSet takes this claim over by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{- include "sluice.labels" (list . "node") | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "sluice.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.name" . }}-restore
  labels: {{- include "sluice.labels" (list . "restore") | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    {{- include "sluice.pod" (dict "root" . "component" "restore" "values" .Values.nodes "account" "admin"
      "keys" (list "accounts.toml" "cluster.secret" "backup.key")
      "config" (include "sluice.nodeConfig" .)
      "spec" (dict "restartPolicy" "Never")
      "volumes" (list
        (dict "name" "data" "persistentVolumeClaim" (dict "claimName" $claim))
        (dict "name" "source" "persistentVolumeClaim" (dict "claimName" $source)))
      "mounts" (list (dict "name" "data" "mountPath" "/var/lib/sluice") (dict "name" "source" "mountPath" "/source")))
      | nindent 4 }}
            - {name: SLUICE_PEERS_ADVERTISE, value: "{{ $pod }}.{{ include "sluice.domain" . }}:7401"}
          args: {{ concat $args $restore.args | toJson }}
{{- end }}
