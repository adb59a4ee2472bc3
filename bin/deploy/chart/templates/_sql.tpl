{{/* The address and the settings of the SQL servers. The script /usr/lib/ottla/pod adds their connection to the brokers. */}}

{{- define "ottla.sql.url" -}}
{{ include "ottla.server.scheme" . }}://{{ include "ottla.name" . }}-sql.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:8088
{{- end }}

{{- define "ottla.sql.settings" -}}
{{- $all := dict
  "listeners" (printf "%s://0.0.0.0:8088" (include "ottla.server.scheme" .))
  "ksql.advertised.listener" (include "ottla.sql.url" . | replace "://" "://$(POD_NAME).") -}}
{{- $_ := merge $all (include "ottla.server.settings" (list . "ksql.schema.registry") | fromJson) -}}
{{- if (.Values.connect).enabled }}{{ $_ := set $all "ksql.connect.url" (include "ottla.connect.url" .) }}{{ end -}}

{{- range $name, $value := .Values.sql.settings }}{{ $_ := set $all $name $value }}{{ end -}}
{{- include "ottla.variables" (list "KSQL" $all) -}}
{{- end }}
