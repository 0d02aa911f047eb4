{{- if .Values.serviceMonitor.enabled }}
{{- $secrets := include "caxton.secrets" . | fromJson }}
{{- $endpoint := dict "port" "metrics" }}
{{- with $secrets.tls }}
{{- $ca := dict "secret" (dict "name" .name "key" "tls.crt") }}
{{- $_ := merge $endpoint (dict "scheme" "https" "tlsConfig" (dict "ca" $ca "serverName" (include "caxton.serviceHost" $))) }}
{{- end }}
{{- with $secrets.auth }}
{{- $_ := set $endpoint "authorization" (dict "credentials" (dict "name" .name "key" "operator-token")) }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "caxton.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "caxton.selector" . | nindent 6 }}
  endpoints:
    {{- mergeOverwrite $endpoint .Values.serviceMonitor.endpoint | list | toYaml | nindent 4 }}
{{- end }}
