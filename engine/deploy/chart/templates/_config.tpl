{{- define "sluice.serverSettings" -}}
adapters: {redis_listen: "0.0.0.0:7379", http_listen: "0.0.0.0:7380"}
ops: {listen: "0.0.0.0:7480"}
access: {accounts: /etc/sluice/accounts.toml, host_names: {{ include "sluice.hostNames" . | quote }}}
tls: {certificate: /etc/sluice/tls.crt, key: /etc/sluice/tls.key}
{{- end }}

{{- define "sluice.nodeSettings" -}}
node: {listen: "0.0.0.0:7400", data: /var/lib/sluice/sluice-data}
peers:
  listen: "0.0.0.0:7401"
  list: {{ include "sluice.addresses" (list . 7401) | splitList "," | toJson }}
  secret_file: /etc/sluice/cluster.secret
tls: {ca: /etc/sluice/ca.crt}
backup: {key_file: /etc/sluice/backup.key}
{{- end }}

{{/* toToml would write whole numbers as 1.6e+07. */}}
{{- define "sluice.toml" -}}
{{- range $section, $settings := . }}{{ range $name, $value := $settings -}}
{{ $section }}.{{ $name }} = {{ toJson $value }}
{{ end }}{{ end -}}
{{- end }}

{{- define "sluice.frontConfig" -}}
{{ mergeOverwrite (include "sluice.serverSettings" . | fromYaml) .Values.front.settings | include "sluice.toml" }}
{{- end }}

{{- define "sluice.nodeConfig" -}}
{{ mergeOverwrite (include "sluice.serverSettings" . | fromYaml) (include "sluice.nodeSettings" . | fromYaml)
  .Values.nodes.settings | include "sluice.toml" }}
{{- end }}
