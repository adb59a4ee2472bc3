{{/* The address and the settings of the Connect workers. The script /usr/lib/ottla/pod adds their connection to the brokers. */}}

{{/* A StatefulSet's name may have 52 characters. */}}
{{- define "ottla.connect.name" -}}
{{ include "ottla.name" . | trunc 44 }}-connect
{{- end }}

{{- define "ottla.connect.host" -}}
{{ include "ottla.connect.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ottla.connect.url" -}}
{{ include "ottla.server.scheme" . }}://{{ include "ottla.connect.host" . }}:8083
{{- end }}

{{- define "ottla.connect.settings" -}}
{{- $all := dict
  "listeners" (printf "%s://0.0.0.0:8083" (include "ottla.server.scheme" .))
  "rest.advertised.host.name" (printf "$(POD_NAME).%s" (include "ottla.connect.host" .)) -}}
{{- $_ := merge $all (include "ottla.server.settings" (list . "schema.registry") | fromJson) -}}

{{- if .Values.connect.secret -}}
{{- $_ := set $all "config.providers" "file" -}}
{{- $_ := set $all "config.providers.file.class" "org.apache.kafka.common.config.provider.FileConfigProvider" -}}
{{- $_ := set $all "config.providers.file.param.allowed.paths" "/etc/ottla/connect" -}}
{{- $_ := set $all "ottla.allowed.tls.paths" "/etc/ottla/connect" -}}
{{- end -}}

{{- range $name, $value := .Values.connect.settings }}{{ $_ := set $all $name $value }}{{ end -}}
{{- include "ottla.variables" (list "CONNECT" $all) -}}
{{- end }}
