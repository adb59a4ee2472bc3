{{- if (.Values.standby).enabled }}
{{- $standby := .Values.standby }}
{{- $source := required "standby.enabled needs standby.source=HOST:PORT, the cluster to follow." $standby.source }}
{{- $labels := merge (dict "app.kubernetes.io/component" "standby") (include "ottla.labels" . | fromYaml) | toJson }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ottla.name" . }}-standby
  labels: {{ $labels }}
spec:
  # Only one command may follow the source, also during an upgrade.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
        {{- with $standby.secret }}
        - name: source
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
      containers:
        - name: standby
          {{- include "ottla.container" . | nindent 10 }}
          command:
            - /usr/lib/ottla/pod
            - standby
            - {{ printf "--from=%s" (join "," $source) | quote }}
            {{- if $standby.secret }}
            - --from-config=/etc/ottla/source/client.properties
            {{- end }}
            {{- range $standby.options }}
            - {{ quote . }}
            {{- end }}
          env: {{- include "ottla.client" . | nindent 12 }}
          resources: {{ $standby.resources | default dict | toJson }}
          volumeMounts:
            {{- include "ottla.mounts" . | nindent 12 }}
            {{- if $standby.secret }}
            - {name: source, mountPath: /etc/ottla/source, readOnly: true}
            {{- end }}
{{- end }}
