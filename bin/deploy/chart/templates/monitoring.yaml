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
  selector:
    matchLabels: {{- include "ottla.brokers" . | nindent 6 }}
  endpoints:
    - port: metrics
      honorLabels: true
      # The dashboards and alerts take each job for one cluster, and expect "ottla" in its name.
      relabelings:
        - {action: replace, targetLabel: job, replacement: "ottla/{{ .Release.Namespace }}/{{ .Release.Name }}"}
      {{- if eq (get .Values.settings "ottla.http.tls.enable" | toString) "true" }}
      scheme: https
      tlsConfig:
        # Prometheus connects to a pod's IP address, and all brokers share one certificate.
        serverName: {{ $name }}-0.{{ $name }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
        ca:
          secret: { name: {{ required "ottla.http.tls.enable needs tls.secret." .Values.tls.secret | quote }}, key: {{ .Values.tls.ca | quote }} }
      {{- end }}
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
