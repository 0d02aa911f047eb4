{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "caxton.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "caxton.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes, the job and the test.
    - from:
        - podSelector:
            matchLabels:
              {{- include "caxton.instance" . | nindent 14 }}
    - ports: [{ port: 50051 }, { port: 8080 }, { port: 8476 }]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
    - ports: [{ port: 9090 }]
      {{- with .Values.networkPolicy.monitoring }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
