{{- if (.Values.connect).enabled }}
{{- if not (or .Values.users.enabled .Values.connect.anonymous) }}
{{- fail "connect.enabled opens the Connect worker to all pods. Set users.enabled=true, or connect.anonymous=true if you mean it." }}
{{- end }}
{{- $name := include "ottla.connect.name" . }}
{{- $labels := merge (dict "app.kubernetes.io/component" "connect") (include "ottla.labels" . | fromYaml) | toJson }}
{{- $scheme := include "ottla.server.scheme" . | upper }}
# Clients may use any pod. A standby passes their requests to the active worker, whose name this service provides.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports:
    - {name: connect, port: 8083}
---
# Workers have no state on disk, but their certificate needs stable names.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ int (dig "replicas" 1 .Values.connect) }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
        {{- with .Values.connect.secret }}
        - name: files
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $labels }}
      containers:
        - name: connect
          {{- include "ottla.container" . | nindent 10 }}
          command: [/usr/lib/ottla/pod, connect]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "ottla.client" . | nindent 12 }}
            - {name: OTTLA_CONNECT_SERVER, value: {{ include "ottla.connect.url" . | quote }}}
            - name: CONNECT_OTTLA_PASSWORD_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "ottla.secret" . }}, key: connect-secret, optional: true}}
            {{- include "ottla.connect.settings" . | trim | nindent 12 }}
          ports:
            - {name: connect, containerPort: 8083}
          # A restart does not help while the brokers are away, so this probe does not ask for health.
          livenessProbe:
            httpGet: {path: /, port: connect, scheme: {{ $scheme }}}
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: connect, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 3
          resources: {{ toJson .Values.connect.resources }}
          volumeMounts:
            {{- if .Values.connect.secret }}
            - {name: files, mountPath: /etc/ottla/connect, readOnly: true}
            {{- end }}
            {{- include "ottla.mounts" . | nindent 12 }}
{{- end }}
