{{/* What SQL servers and Connect workers share. */}}

{{- define "ottla.server.scheme" -}}
{{ empty .Values.tls.secret | ternary "http" "https" }}
{{- end }}

{{/* Their TLS, logins and registry, as JSON. Takes a list of the chart's context and the prefix of the registry's settings. */}}
{{- define "ottla.server.settings" -}}
{{- $all := dict -}}
{{- with first . -}}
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
{{- $_ := set $all (print (last $) ".url") (printf "%s://%s.%s.svc.%s:8081" $scheme (include "ottla.name" .) .Release.Namespace .Values.clusterDomain) -}}
{{- if .Values.users.enabled }}{{ $_ := set $all (print (last $) ".basic.auth.user.info") "admin:$(OTTLA_ADMIN_PASSWORD)" }}{{ end -}}
{{- end -}}
{{- end -}}
{{ toJson $all }}
{{- end }}
