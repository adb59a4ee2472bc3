{{- /* Only an upgrade that removes pods has these hooks. They need a working cluster, and would block an upgrade that repairs one. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ottla.name" .) }}
{{- if or .Values.drain.force (gt (dig "spec" "replicas" 0 $running | int) (int .Values.replicas)) }}
{{- range $step, $hook := dict "drain" "pre-upgrade" "unregister" "post-upgrade" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ottla.name" $ }}-{{ $step }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ int $.Values.drain.seconds }}
  template:
    metadata:
      labels: {{- include "ottla.labels" $ | nindent 8 }}
    spec:
      {{- include "ottla.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $step }}
          {{- include "ottla.container" $ | nindent 10 }}
          command: [/usr/lib/ottla/pod, {{ $step }}, "{{ int $.Values.replicas }}"]
          env: {{- include "ottla.client" $ | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          volumeMounts: {{- include "ottla.mounts" $ | nindent 12 }}
{{- end }}
{{- end }}
