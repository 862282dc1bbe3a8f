{{- if and .Values.backup.claim (not .Values.stopped) }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "sluice.name" . }}-backup
  labels: {{- include "sluice.labels" (list . "backup") | nindent 4 }}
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
        {{- include "sluice.pod" (dict "root" . "component" "backup" "values" .Values.backup "account" "backup"
          "spec" (dict "restartPolicy" "Never")
          "volumes" (list (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .Values.backup.claim)))
          "mounts" (list (dict "name" "backups" "mountPath" "/backups"))) | nindent 8 }}
              args:
                - backup
                - /backups
                - --keep={{ int .Values.backup.keep }}
                - --ops={{ include "sluice.addresses" (list . 7480) }}
{{- end }}
