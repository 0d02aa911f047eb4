{{- $secrets := include "caxton.secrets" . | fromJson -}}
apiVersion: v1
kind: Pod
metadata:
  {{- include "caxton.metadata" (list . "-test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "caxton.pod" . | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: test
      {{- include "caxton.container" . | nindent 6 }}
      {{- include "caxton.toolResources" . | nindent 6 }}
      command: [sh, -ec]
      args:
        - |
          {{- if $secrets.tls }}
          # The certificate may be for a public name only.
          CAXTON_TLS_NAME=`openssl x509 -in "$CAXTON_CA_FILE" -noout -ext subjectAltName | sed -nE '2 { s/^[^:]*:([^,]*).*/\1/; s/\*/node/; p; }'`
          export CAXTON_TLS_NAME
          {{- end }}
          caxton health
          caxton cluster status
          nodes=`caxton cluster status --output json | grep -c '"reachable": true'`
          [ "$nodes" -ge {{ int .Values.replicas }} ] || { echo "error: only $nodes of {{ int .Values.replicas }} nodes are reachable"; exit 1; }
      env:
        - { name: CAXTON_ENDPOINT, value: "{{ if $secrets.tls }}https://{{ end }}{{ include "caxton.serviceHost" . }}:50051" }
        {{- with $secrets.auth }}
        - name: CAXTON_TOKEN
          valueFrom: { secretKeyRef: { name: {{ quote .name }}, key: operator-token } }
        {{- end }}
  {{- with $secrets.tls }}
        - { name: CAXTON_CA_FILE, value: /secrets/tls/tls.crt }
      volumeMounts:
        - { name: tls, mountPath: /secrets/tls }
  volumes:
    - name: tls
      secret: { secretName: {{ quote .name }}, items: [{ key: tls.crt, path: tls.crt }] }
  {{- end }}
