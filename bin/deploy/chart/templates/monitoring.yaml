{{- $name := include "ottla.name" . }}
{{- $labels := merge (include "ottla.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  # The dashboards and alerts expect "ottla" in the name of the job.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "ottla.brokers" . | nindent 6 }}
  endpoints:
    - port: metrics
      honorLabels: true
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  groups: {{ required "monitoring.rules is no rule file of Prometheus. Use --set-file." (fromYaml .).groups | toJson }}
{{- end }}
