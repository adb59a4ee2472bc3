{{/* The brokers' settings as variables. None depends on `replicas`, so scaling restarts no broker. */}}

{{- define "ottla.settings" -}}
{{- $controllers := include "ottla.controllers" . | int -}}
{{- $domain := include "ottla.domain" . -}}
{{- $protocol := include "ottla.protocol" . -}}
{{- $voters := list -}}
{{- range until $controllers -}}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . (include "ottla.name" $) . $domain) -}}
{{- end -}}

{{- $fixed := dict
  "controller.quorum.voters" (join "," $voters)
  "listeners" (printf "INTERNAL://:9092,CONTROLLER://:9093%s" (.Values.external.enabled | ternary ",EXTERNAL://:9094" ""))
  "advertised.listeners" (printf "INTERNAL://$(POD_NAME).%s:9092,CONTROLLER://$(POD_NAME).%s:9093" $domain $domain)
  "listener.security.protocol.map" (printf "INTERNAL:%s,EXTERNAL:%s,CONTROLLER:%s" $protocol $protocol (empty .Values.tls.secret | ternary "PLAINTEXT" "SSL"))
  "log.dirs" "/var/lib/ottla/data"
  "ottla.metrics.listener" "0.0.0.0:9404" -}}
{{- range $name, $_ := .Values.settings -}}
{{- if or (hasKey $fixed $name) (has $name (list "node.id" "broker.id")) }}{{ fail (printf "The chart sets %s itself. Remove it from settings." $name) }}{{ end -}}
{{- end -}}

{{- $all := dict "default.replication.factor" (min $controllers 3) "min.insync.replicas" (min $controllers 2) -}}
{{- if .Values.tls.secret -}}
{{- $_ := set $all "ssl.keystore.location" (printf "/etc/ottla/tls/%s" .Values.tls.keystore) -}}
{{- $_ := set $all "ssl.truststore.location" (printf "/etc/ottla/tls/%s" .Values.tls.ca) -}}
{{- end -}}

{{- if .Values.users.enabled -}}
{{- if not .Values.tls.secret }}{{ fail "users.enabled needs tls.secret: without TLS, others can read passwords." }}{{ end -}}
{{- $_ := set $all "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN" -}}
{{- range (.Values.external.enabled | ternary (list "internal" "external") (list "internal")) -}}
{{- $_ := set $all (printf "listener.name.%s.plain.sasl.jaas.config" .) "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"$(OTTLA_ADMIN_PASSWORD)\";" -}}
{{- end -}}
{{- $_ := set $all "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
{{- $_ := set $all "super.users" "User:admin" -}}
{{- end -}}

{{- /* Both listeners always get an address. Without one, the image opens them as soon as console.anonymous is set. */ -}}
{{- range $part, $port := dict "console" 8080 "registry" 8081 -}}
{{- $exposed := dig $part "expose" false $.Values.AsMap -}}
{{- if and $exposed (not (or $.Values.users.enabled $.Values.console.anonymous)) }}
{{- fail (printf "%s.expose opens the %s to all pods. Set users.enabled=true, or console.anonymous to read or write." $part $part) }}
{{- end -}}
{{- if and $exposed $.Values.users.enabled (not (hasKey $.Values.settings "ottla.http.tls.enable")) }}
{{- fail (printf "%s.expose would send passwords without TLS. Add ottla.http.tls.enable to settings: true, or false if your network encrypts." $part) }}
{{- end -}}
{{- $_ := set $all (printf "ottla.%s.listener" $part) (printf "%s:%d" (empty $exposed | ternary "127.0.0.1" "0.0.0.0") $port) -}}
{{- end -}}
{{- if .Values.console.expose -}}
{{- $service := printf "%s.%s.svc.%s" (include "ottla.name" .) .Release.Namespace .Values.clusterDomain -}}
{{- $_ := set $all "ottla.console.hosts" (append .Values.console.hosts $service | join ",") -}}
{{- end -}}
{{- if (.Values.sql).enabled }}{{ $_ := set $all "ottla.console.sql.url" (include "ottla.sql.url" .) }}{{ end -}}
{{- if (.Values.connect).enabled }}{{ $_ := set $all "ottla.console.connect.url" (include "ottla.connect.url" .) }}{{ end -}}
{{- with .Values.console.anonymous }}{{ $_ := set $all "ottla.console.anonymous" . }}{{ end -}}

{{- range $name, $value := .Values.settings }}{{ $_ := set $all $name $value }}{{ end -}}
{{- include "ottla.variables" (list "KAFKA" (merge $fixed $all)) -}}
{{- end }}

{{/* Takes a list of the variables' prefix and the settings. */}}
{{- define "ottla.variables" -}}
{{- range $name, $value := last . }}
- name: {{ first $ }}_{{ $name | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  {{- /* YAML's numbers are floats, which would print as 6.048e+08. */}}
  value: {{ kindIs "float64" $value | ternary (toJson $value) (toString $value) | quote }}
{{- end }}
{{- end }}
