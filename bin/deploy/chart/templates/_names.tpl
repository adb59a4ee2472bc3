{{/* Names, labels and numbers that several objects share. */}}

{{- define "ottla.name" -}}
{{ contains "ottla" .Release.Name | ternary .Release.Name (printf "%s-ottla" .Release.Name) | trunc 45 | trimSuffix "-" }}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "ottla.domain" -}}
{{ include "ottla.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ottla.secret" -}}
{{ .Values.existingSecret | default (include "ottla.name" .) }}
{{- end }}

{{- define "ottla.labels" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the brokers' pods, which the pods of hooks lack. */}}
{{- define "ottla.brokers" -}}
{{ include "ottla.labels" . }}
app.kubernetes.io/component: broker
{{- end }}

{{- define "ottla.protocol" -}}
{{ if .Values.users.enabled }}SASL_SSL{{ else if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The number of controllers. It never changes: new pods with a longer list of voters could start a second cluster. */}}
{{- define "ottla.controllers" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ottla.name" .) -}}
{{- $before := dig "spec" "selector" "matchLabels" "ottla/controllers" "0" $running | int -}}
{{- $replicas := int .Values.replicas -}}
{{- $count := int .Values.controllers | default $before | default (ge $replicas 3 | ternary 3 1) -}}
{{- if not (has $count (list 1 3 5)) }}{{ fail (printf "controllers=%d must be 1, 3 or 5." $count) }}{{ end -}}
{{- if and $before (ne $before $count) }}
{{- fail (printf "This cluster began with %d controller(s), and the chart can't change that. Set controllers=%d." $before $before) }}
{{- end -}}
{{- if lt $replicas $count }}
{{- fail (printf "replicas=%d would remove a controller. Set replicas to %d or more." $replicas $count) }}
{{- end -}}
{{ $count }}
{{- end }}
