{{- $name := include "ottla.name" . }}
# Gives each pod a name. Brokers must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  labels: {{- include "ottla.brokers" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "ottla.brokers" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: metrics, port: 9404}
---
# The bootstrap address of clients inside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  selector: {{- include "ottla.brokers" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    {{- if .Values.console.expose }}
    - {name: console, port: 8080}
    {{- end }}
    {{- if (.Values.registry).expose }}
    - {name: registry, port: 8081}
    {{- end }}
{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- if not (or .Values.users.enabled $external.anonymous) }}
{{- fail "external.enabled opens the cluster to other networks. Set users.enabled=true, or external.anonymous=true if you mean it." }}
{{- end }}
{{- if not (has $external.type (list "LoadBalancer" "NodePort")) }}{{ fail "external.type must be LoadBalancer or NodePort." }}{{ end }}
{{- if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) }}
{{- fail "Each load balancer needs its own name. Set external.host to a name with {id}, such as kafka-{id}.example.com." }}
{{- end }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}-external
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{ toJson $external.annotations | replace "{id}" (toString .) }}
spec:
  type: {{ $external.type }}
  # With Local, the broker sees the client's address. A node port under your own name must work on every node.
  externalTrafficPolicy: {{ and (eq $external.type "NodePort") (not (empty $external.host)) | ternary "Cluster" "Local" }}
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add (int $external.firstNodePort) . }}
      {{- end }}
{{- end }}
{{- end }}
