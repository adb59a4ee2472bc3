{{- if not .Values.existingSecret }}
{{- $before := lookup "v1" "Secret" .Release.Namespace (include "ottla.name" .) }}
# An upgrade keeps the values.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "ottla.name" . }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
data:
  {{- range list "cluster-secret" "admin-password" "connect-secret" }}
  {{ . }}: {{ dig "data" . (randAlphaNum 40 | b64enc) $before | quote }}
  {{- end }}
{{- end }}
