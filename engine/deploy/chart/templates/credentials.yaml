{{- if not .Values.credentialsSecret }}
{{- $name := include "sluice.credentialsSecret" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $operator := dict "roles" (list "operate") }}
{{- $accounts := dict "admin" $operator "backup" $operator "front" $operator "monitor" (dict "roles" (list "observe")) }}
{{- if (.Values.door | default dict).enabled }}
{{- $_ := set $accounts "door" (dict "roles" (list "buy" "issue")) }}
{{- end }}
{{- range .Values.connectors }}
{{- $_ := set $accounts (print "connector-" .name) (dict "roles" (list "consume") "groups" (.groups | default (list "*"))) }}
{{- end }}
{{- range $account, $entry := .Values.accounts }}
{{- if or (hasKey $accounts $account) (eq $account "anonymous") }}{{ fail (print "accounts." $account ": this name is reserved") }}{{ end }}
{{- if ne (has "consume" $entry.roles) (not (empty $entry.groups)) }}
{{- fail (print "accounts." $account ": the role consume needs groups, and other roles have none") }}
{{- end }}
{{- $_ := set $accounts $account $entry }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" (list . "credentials") | nindent 4 }}
  # Volumes and backups outlive the release, and need these keys.
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range list "cluster.secret" "backup.key" }}
  {{ . }}: {{ get $old . | default (randAlphaNum 43 | b64enc) }}
  {{- end }}
  {{- $file := dict }}
  {{- range $account, $entry := $accounts }}
  {{- $token := get $old (print $account ".token") | b64dec | trim | default (print "sluice_" (randAlphaNum 43)) }}
  {{- $_ := set $file $account (merge (dict "tokens" (list (print "sha256:" (sha256sum $token)))) $entry) }}
  {{ $account }}.token: {{ b64enc $token }}
  {{- end }}
  accounts.toml: {{ toToml $file | b64enc }}
{{- end }}
