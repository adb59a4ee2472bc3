{{/* The parts that the pods of brokers and of hooks share. */}}

{{/* It ends with the volumes, so that a pod can add its own. */}}
{{- define "ottla.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
volumes:
  - name: tmp
    emptyDir: {medium: Memory, sizeLimit: 16Mi}
  {{- if .Values.tls.secret }}
  - name: tls
    secret: {secretName: {{ quote .Values.tls.secret }}, defaultMode: 288}
  {{- end }}
{{- end }}

{{- define "ottla.container" -}}
{{- $repository := required "Set image.repository: there is no published image, so build bin/deploy/Dockerfile and push it to your registry." .Values.image.repository -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{- define "ottla.mounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secret }}
- {name: tls, mountPath: /etc/ottla/tls, readOnly: true}
{{- end }}
{{- end }}

{{/* The script /usr/lib/ottla/pod writes the tools' properties from these. The first pods are controllers, so they always exist. */}}
{{- define "ottla.client" -}}
{{- $servers := list -}}
{{- range until (include "ottla.controllers" . | int) -}}
{{- $servers = append $servers (printf "%s-%d.%s:9092" (include "ottla.name" $) . (include "ottla.domain" $)) -}}
{{- end -}}
- {name: OTTLA_CLIENT_CONFIG, value: /tmp/client.properties}
- {name: OTTLA_BOOTSTRAP, value: {{ join "," $servers | quote }}}
- {name: OTTLA_PROTOCOL, value: {{ include "ottla.protocol" . }}}
{{- if .Values.tls.secret }}
- {name: OTTLA_CA, value: "/etc/ottla/tls/{{ .Values.tls.ca }}"}
{{- end }}
{{- if .Values.users.enabled }}
- name: OTTLA_ADMIN_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "ottla.secret" . }}, key: admin-password}}
{{- end }}
{{- end }}
