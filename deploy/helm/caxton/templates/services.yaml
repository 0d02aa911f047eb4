apiVersion: v1
kind: Service
metadata:
  {{- include "caxton.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.service }}
  type: {{ .type }}
  {{- with .loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with .loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "caxton.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 50051, targetPort: grpc, appProtocol: {{ ternary "tls" "grpc" .Values.tls.enabled }} }
    - { name: rest, port: 8080, targetPort: rest, appProtocol: {{ ternary "https" "http" .Values.tls.enabled }} }
---
# Apart from the Service above, which may be a load balancer for clients.
apiVersion: v1
kind: Service
metadata:
  {{- include "caxton.metadata" (list . "-console") | nindent 2 }}
spec:
  selector:
    {{- include "caxton.selector" . | nindent 4 }}
  ports:
    - { name: console, port: 8476, targetPort: console, appProtocol: {{ ternary "https" "http" .Values.tls.enabled }} }
---
apiVersion: v1
kind: Service
metadata:
  {{- include "caxton.metadata" (list . "-headless") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  # The nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "caxton.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 50051, targetPort: grpc }
    - { name: metrics, port: 9090, targetPort: metrics }
    {{- if eq (include "caxton.storage" .) "own-nats" }}
    - { name: nats, port: 4222, appProtocol: tcp }
    - { name: cluster, port: 6222, appProtocol: tcp }
    {{- end }}
