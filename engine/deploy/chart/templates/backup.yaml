{{- if and .Values.backup.claim (not .Values.stopped) }}
{{- $labels := include "sluice.labels" (list . "backup") }}
{{- $pod := dict "root" . "component" "backup" "values" .Values.backup "account" "backup"
  "volumes" (list (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .Values.backup.claim)))
  "mounts" (list (dict "name" "backups" "mountPath" "/backups")) }}
{{- $ops := include "sluice.addresses" (list . 7480) }}
{{- $args := list "backup" "/backups" (print "--keep=" (int .Values.backup.keep)) (print "--ops=" $ops) }}
{{- if or .Values.backup.log .Values.backup.follow }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "sluice.name" . }}-backup
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  # Only one process can follow into a folder.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    {{- include "sluice.pod" $pod | nindent 4 }}
            - {name: SLUICE_OPS, value: {{ quote $ops }}}
          args: {{ concat $args (list "--follow" (print "--every=" (.Values.backup.every | default "15m"))) | toJson }}
{{- else }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "sluice.name" . }}-backup
  labels: {{- $labels | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that hangs would prevent all later ones.
      activeDeadlineSeconds: 3600
      template:
        {{- include "sluice.pod" (set $pod "spec" (dict "restartPolicy" "Never")) | nindent 8 }}
              args: {{ toJson $args }}
{{- end }}
{{- end }}
