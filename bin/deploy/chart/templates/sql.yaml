{{- if (.Values.sql).enabled }}
{{- if not (or .Values.users.enabled .Values.sql.anonymous) }}
{{- fail "sql.enabled opens the SQL server to all pods. Set users.enabled=true, or sql.anonymous=true if you mean it." }}
{{- end }}
{{- $name := printf "%s-sql" (include "ottla.name" .) }}
{{- $labels := merge (dict "app.kubernetes.io/component" "sql") (include "ottla.labels" . | fromYaml) | toJson }}
{{- $scheme := include "ottla.server.scheme" . | upper }}
# Clients may use any pod. A standby passes their requests to the active server, whose name this service provides.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports:
    - {name: sql, port: 8088}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ int (dig "replicas" 1 .Values.sql) }}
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
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $labels }}
      containers:
        - name: sql
          {{- include "ottla.container" . | nindent 10 }}
          command: [/usr/lib/ottla/pod, sql]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "ottla.client" . | nindent 12 }}
            - {name: OTTLA_SQL_SERVER, value: {{ include "ottla.sql.url" . | quote }}}
            {{- include "ottla.sql.settings" . | trim | nindent 12 }}
          ports:
            - {name: sql, containerPort: 8088}
          # A restart does not help while the brokers are away, so this probe does not ask for health.
          livenessProbe:
            httpGet: {path: /info, port: sql, scheme: {{ $scheme }}}
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /healthcheck, port: sql, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 3
          resources: {{ toJson .Values.sql.resources }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/ottla}
            {{- include "ottla.mounts" . | nindent 12 }}
  # The volume only shortens a restart. The server rebuilds lost state from its topics.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.sql.storageSize | default "10Gi" }}
{{- end }}
