{{- if (.Values.backup).enabled }}
{{- $backup := .Values.backup }}
{{- if not (hasPrefix "s3://" (toString $backup.place)) }}
{{- fail "backup.enabled needs backup.place=s3://BUCKET/PREFIX. A folder would vanish with its pod." }}
{{- end }}
{{- $labels := merge (dict "app.kubernetes.io/component" "backup") (include "ottla.labels" . | fromYaml) | toJson }}
{{- /* `helm upgrade --reuse-values` of an earlier chart has none of the defaults. */}}
{{- $keep := dig "keep" "7,30d" $backup | toString }}
{{- $lines := list }}
{{- range $name, $value := $backup.settings }}
{{- if has $name (list "s3.access.key.id" "s3.secret.access.key" "s3.session.token") }}
{{- fail (printf "backup.settings would show %s to all who can read the job. Put the keys into the Secret of backup.secret." $name) }}
{{- end }}
{{- $lines = append $lines (printf "%s=%v" $name $value) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "ottla.name" . }}-backup
  labels: {{ $labels }}
spec:
  schedule: {{ $backup.schedule | default "0 2 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A run that hangs must not block the next one, which continues its work.
      activeDeadlineSeconds: {{ $backup.seconds | default 82800 | int }}
      template:
        metadata:
          labels: {{ $labels }}
          annotations: {{ toJson .Values.podAnnotations }}
        spec:
          {{- include "ottla.pod" . | nindent 10 }}
          {{- with $backup.serviceAccountName }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "ottla.container" . | nindent 14 }}
              command:
                - /usr/lib/ottla/pod
                - backup
                - {{ printf "--to=%s" $backup.place | quote }}
                - --job=chart
                {{- with $keep }}
                - {{ printf "--keep=%s" . | quote }}
                {{- end }}
                {{- range $backup.options }}
                - {{ quote . }}
                {{- end }}
              env:
                {{- include "ottla.client" . | nindent 16 }}
                - {name: OTTLA_STORE_SETTINGS, value: {{ join "\n" $lines | quote }}}
              {{- with $backup.secret }}
              envFrom:
                - secretRef: {name: {{ quote . }}}
              {{- end }}
              resources: {{ $backup.resources | default dict | toJson }}
              volumeMounts: {{- include "ottla.mounts" . | nindent 16 }}
{{- end }}
