{{/* The address and the settings of the SQL servers. The script /usr/lib/ottla/pod adds their connection to the brokers. */}}

{{- define "ottla.sql.scheme" -}}
{{ empty .Values.tls.secret | ternary "http" "https" }}
{{- end }}

{{- define "ottla.sql.url" -}}
{{ include "ottla.sql.scheme" . }}://{{ include "ottla.name" . }}-sql.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:8088
{{- end }}

{{- define "ottla.sql.settings" -}}
{{- $all := dict
  "listeners" (printf "%s://0.0.0.0:8088" (include "ottla.sql.scheme" .))
  "ksql.advertised.listener" (include "ottla.sql.url" . | replace "://" "://$(POD_NAME).") -}}
{{- if .Values.tls.secret -}}
{{- $_ := set $all "ssl.keystore.location" (printf "/etc/ottla/tls/%s" .Values.tls.keystore) -}}
{{- end -}}

{{- if .Values.users.enabled -}}
{{- $_ := set $all "authentication.method" "BASIC" -}}
{{- $_ := set $all "ottla.login.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN" -}}
{{- else -}}
{{- $_ := set $all "ottla.allow.anonymous" "true" -}}
{{- end -}}

{{- if (.Values.registry).expose -}}
{{- $scheme := eq (get .Values.settings "ottla.http.tls.enable" | toString) "true" | ternary "https" "http" -}}
{{- $_ := set $all "ksql.schema.registry.url" (printf "%s://%s.%s.svc.%s:8081" $scheme (include "ottla.name" .) .Release.Namespace .Values.clusterDomain) -}}
{{- if .Values.users.enabled }}{{ $_ := set $all "ksql.schema.registry.basic.auth.user.info" "admin:$(OTTLA_ADMIN_PASSWORD)" }}{{ end -}}
{{- end -}}

{{- range $name, $value := .Values.sql.settings }}{{ $_ := set $all $name $value }}{{ end -}}
{{- include "ottla.variables" (list "KSQL" $all) -}}
{{- end }}
