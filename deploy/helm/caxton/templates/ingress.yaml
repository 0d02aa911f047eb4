{{- range $port, $ingress := .Values.ingress }}
{{- if .enabled }}
{{- $host := required (printf "ingress.%s.host is empty. Name the host that clients call. (INVALID_CONFIG)" $port) .host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "caxton.metadata" (list $ (print "-" $port)) | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .tlsSecret }}
  tls:
    - { hosts: [{{ quote $host }}], secretName: {{ quote . }} }
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ include "caxton.name" $ }}{{ if eq $port "console" }}-console{{ end }}, port: { name: {{ $port }} } }
{{- end }}
{{- end }}
