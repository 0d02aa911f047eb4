{{- $storage := include "caxton.storage" . }}
{{- $secrets := include "caxton.secrets" . | fromJson }}

{{- /* Settings that follow from other values, by path. */}}
{{- $fixed := dict "storage.directory" "/data/store" "storage.engine" (ternary "embedded" "jetstream" (eq $storage "embedded")) }}
{{- range $listener, $port := dict "grpc" 50051 "rest" 8080 "console" 8476 "http" 9090 }}
{{- $_ := set $fixed (printf "api.%s.port" $listener) $port }}
{{- end }}
{{- $files := dict
  "tls" (dict "api.tls.cert" "tls.crt" "api.tls.key" "tls.key")
  "auth" (dict "api.operatorTokenFile" "operator-token")
  "cluster" (dict "cluster.secretFile" "cluster-secret")
  "cluster-tls" (dict "cluster.tls.cert" "tls.crt" "cluster.tls.key" "tls.key" "cluster.tls.ca" "ca.crt") }}
{{- range $folder, $_ := $secrets }}
{{- range $path, $file := get $files $folder | default dict }}
{{- $_ := set $fixed $path (printf "/secrets/%s/%s" $folder $file) }}
{{- end }}
{{- end }}
{{- if not .Values.tls.enabled }}{{ $_ := set $fixed "api.tls.proxy" true }}{{ end }}
{{- if not .Values.auth.enabled }}{{ $_ := set $fixed "insecure" true }}{{ end }}
{{- with .Values.ingress.console }}
{{- if .enabled }}
{{- if and $.Values.ingress.rest.enabled (eq .host $.Values.ingress.rest.host) }}
{{- fail "ingress.console.host is the host of REST, where pages of agents could read the console's login. Give it a host of its own. (INVALID_CONFIG)" }}
{{- end }}
{{- if not (dig "api" "console" "url" "" $.Values.config) }}
{{- $_ := set $fixed "api.console.url" (printf "%s://%s/" (ternary "http" "https" (empty .tlsSecret)) .host) }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $storage "own-nats" }}
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $peers = append $peers (printf "%s-%d.%s" (include "caxton.name" $) . (include "caxton.podDomain" $)) }}
{{- end }}
{{- $_ := merge $fixed (dict "cluster.peers" (join "," $peers) "cluster.port" 6222 "storage.nats.port" 4222) }}
{{- else if eq $storage "existing-nats" }}
{{- $_ := merge $fixed (dict "cluster.enabled" true "storage.nats.servers" (join "," .Values.nats.servers) "storage.nats.replicas" (int .Values.nats.replicas)) }}
{{- end }}

{{- $config := deepCopy .Values.config }}
{{- if dig "node" "id" "" $config }}
{{- fail "config.node.id would give all nodes one name; each has the name of its pod. Remove it. (INVALID_CONFIG)" }}
{{- end }}
{{- range $path, $value := $fixed }}
{{- $section := $config }}
{{- range initial (splitList "." $path) }}
{{- $_ := set $section . (get $section . | default dict) }}
{{- $section = get $section . }}
{{- end }}
{{- if hasKey $section (last (splitList "." $path)) }}
{{- fail (printf "config.%s is set by the chart. Remove it, and use the chart's values replicas, tls, auth, cluster, nats or service. (INVALID_CONFIG)" $path) }}
{{- end }}
{{- $_ := set $section (last (splitList "." $path)) $value }}
{{- end }}

{{- /* The rest of the volume is for programs, checkpoints and the logs of agents. */}}
{{- if and (ne $storage "existing-nats") (not (hasKey $config.storage "sizeBytesMax")) }}
{{- $size := .Values.persistence.size }}
{{- $unit := get (dict "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776) (trunc -2 $size) }}
{{- $_ := set $config.storage "sizeBytesMax" (div (mul (regexFind "^[0-9]+" $size) $unit 2) 3) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "caxton.metadata" (list . "") | nindent 2 }}
data:
  config.yaml: |
    {{- toYaml $config | nindent 4 }}
  # The job of prepare.yaml compares the next upgrade with this.
  installed.json: {{ dict "storage" $storage "replicas" (int .Values.replicas) "secrets" $secrets | toJson | quote }}
