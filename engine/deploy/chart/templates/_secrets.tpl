{{/*
Whether a job keeps the secrets. Argo CD and `helm template` render the chart without the cluster, so a
template would make new ones each time. Only there does the list of secrets lack even its header.
*/}}
{{- define "sluice.hasSecretsJob" -}}
{{- if and (dig "enabled" true (.Values.secretsJob | default dict)) (not (and .Values.tlsSecret .Values.credentialsSecret)) -}}
{{- if not (lookup "v1" "Secret" .Release.Namespace (include "sluice.credentialsSecret" .)) -}}
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Whether the chart gives out the roles of version 0.1.2. A node of release 93e47def does not start with them,
so by default only a new installation gets them. With the job, nothing shows that it is new.
*/}}
{{- define "sluice.hasNewRoles" -}}
{{- if kindIs "bool" .Values.newRoles -}}
{{- if .Values.newRoles }}true{{ end -}}
{{- else -}}
{{- $old := lookup "v1" "Secret" .Release.Namespace (include "sluice.credentialsSecret" .) -}}
{{- if $old -}}
{{- if dig "data" "accounts.toml" "" $old | b64dec | contains "roles = [\"backup\"" }}true{{ end -}}
{{- else if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* All accounts without their tokens, as YAML. */}}
{{- define "sluice.accounts" -}}
{{- $operator := dict "roles" (list "operate") }}
{{- $accounts := dict "admin" $operator "backup" $operator "front" $operator "monitor" (dict "roles" (list "observe")) }}
{{- if (.Values.door | default dict).enabled }}
{{- $_ := set $accounts "door" (dict "roles" (list "buy" "issue")) }}
{{- end }}
{{- range .Values.connectors }}
{{- $_ := set $accounts (print "connector-" .name) (dict "roles" (list "consume") "groups" (.groups | default (list "*"))) }}
{{- end }}
{{- range $account, $entry := .Values.accounts }}
{{- if or (hasKey $accounts $account) (has $account (list "anonymous" "node")) }}{{ fail (print "accounts." $account ": this name is reserved") }}{{ end }}
{{- if ne (has "consume" $entry.roles) (not (empty $entry.groups)) }}
{{- fail (print "accounts." $account ": the role consume needs groups, and other roles have none") }}
{{- end }}
{{- $_ := set $accounts $account $entry }}
{{- end }}
{{- if include "sluice.hasNewRoles" . }}
{{- /* After a restore, the operator catches up in the pod of the backups, with its token. */}}
{{- $backup := list "backup" "operate" }}
{{- if and .Values.newRoles (not .Values.restore.catchUp) }}{{ $backup = list "backup" }}{{ end }}
{{- $_ := set $accounts "backup" (dict "roles" $backup) }}
{{- $front := dict "roles" (list "buy" "returns" "stock" "issue" "sign" "consume" "observe") "groups" (list "*") }}
{{- /* The roles of a front node limit those of its clients, also of admin. So they shrink only on request. */}}
{{- range .Values.accounts }}
{{- if has "operate" .roles }}{{ $front = $operator }}{{ end }}
{{- end }}
{{- if .Values.newRoles }}{{ $_ := set $accounts "front" $front }}{{ end }}
{{- with $accounts.shop }}
{{- $_ := set $accounts "shop" (set (deepCopy .) "roles" (concat .roles (list "returns" "stock") | uniq)) }}
{{- end }}
{{- end }}
{{- /* No node would start with such a name. */}}
{{- range $account, $entry := $accounts }}
{{- range append (without ($entry.groups | default list) "*") $account }}
{{- if not (regexMatch "^[a-z0-9._-]{1,32}$" .) }}
{{- fail (print . ": the name of an account or a group has 1 to 32 of the characters a-z, 0-9, '-', '_' and '.'") }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $accounts }}
{{- end }}

{{/* The names in the certificate, with commas. */}}
{{- define "sluice.certificateHosts" -}}
{{ include "sluice.hostNames" . }},localhost,*.{{ include "sluice.domain" . }}
{{- end }}
