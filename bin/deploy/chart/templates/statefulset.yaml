{{- $name := include "ottla.name" . }}
{{- $controllers := include "ottla.controllers" . }}
{{- $scheme := eq (get .Values.settings "ottla.http.tls.enable" | toString) "true" | ternary "HTTPS" "HTTP" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # No broker is ready before a majority of the controllers runs. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "ottla.brokers" . | nindent 6 }}
      # Kubernetes refuses to change a selector. That protects the number even if the chart can't see the running cluster.
      ottla/controllers: {{ quote $controllers }}
  template:
    metadata:
      labels:
        {{- include "ottla.brokers" . | nindent 8 }}
        ottla/controllers: {{ quote $controllers }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add (int .Values.stop.waitSeconds) 40 }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ottla.brokers" . | nindent 20 }}
      {{- end }}
      containers:
        - name: ottla
          {{- include "ottla.container" . | nindent 10 }}
          command: [/usr/lib/ottla/pod, start]
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KAFKA_OTTLA_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "ottla.secret" . }}, key: cluster-secret}}
            {{- include "ottla.client" . | nindent 12 }}
            {{- with .Values.external }}
            {{- if .enabled }}
            - name: OTTLA_EXTERNAL_HOST
              {{- if .host }}
              value: {{ quote .host }}
              {{- else }}
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
              {{- end }}
            {{- if eq .type "NodePort" }}
            - {name: OTTLA_EXTERNAL_PORT_FIRST, value: "{{ int .firstNodePort }}"}
            {{- else }}
            - {name: OTTLA_EXTERNAL_PORT, value: "9094"}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- include "ottla.settings" . | trim | nindent 12 }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: metrics, containerPort: 9404}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- if .Values.console.expose }}
            - {name: console, containerPort: 8080}
            {{- end }}
            {{- if (.Values.registry).expose }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          # The broker may take an hour to recover its logs.
          startupProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ $scheme }}}
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 3
          # A rolling update must not stop this broker while the previous one catches up. After the wait, even a failed one,
          # SIGTERM makes the broker hand over its leaderships.
          lifecycle:
            preStop:
              exec:
                command: [ottla, cluster, wait, --patience-ms, "{{ mul (int .Values.stop.waitSeconds) 1000 }}"]
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ottla}
            {{- include "ottla.mounts" . | nindent 12 }}
  # Kubernetes keeps these volumes when it removes a pod or the release.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
