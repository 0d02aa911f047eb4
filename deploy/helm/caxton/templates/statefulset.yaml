{{- $name := include "caxton.name" . }}
{{- $secrets := include "caxton.secrets" . | fromJson }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "caxton.selector" . | fromYaml)) }}
{{- $rule := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $apart)) }}
{{- if eq .Values.antiAffinity "hard" }}
{{- $rule = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $apart) }}
{{- end }}
{{- /* The pods get no token of Kubernetes, and so not its CA either, unless an issuer needs that. */}}
{{- $caFolder := "/var/run/secrets/kubernetes.io/serviceaccount" }}
{{- $caFile := print $caFolder "/ca.crt" }}
{{- $needsCa := contains $caFile (dig "auth" "issuers" list .Values.config | toJson) }}
{{- range .Values.extraVolumeMounts }}{{ if hasPrefix .mountPath $caFile }}{{ $needsCa = false }}{{ end }}{{ end }}
{{- $affinity := deepCopy .Values.affinity }}
{{- $_ := set $affinity "podAntiAffinity" ($affinity.podAntiAffinity | default $rule) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "caxton.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ int .Values.replicas }}
  # No node gets ready without the others. Upgrades restart one pod at a time, even if another is down: see prepare.ts.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "caxton.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "caxton.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- $config := get (include (print .Template.BasePath "/configmap.yaml") . | fromYaml).data "config.yaml" }}
        {{- merge (dict "checksum/config" (sha256sum $config)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "caxton.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      affinity:
        {{- toYaml $affinity | nindent 8 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: caxton
          {{- include "caxton.container" . | nindent 10 }}
          args: [server, --config, /etc/caxton/config.yaml]
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: grpc, containerPort: 50051 }
            - { name: rest, containerPort: 8080 }
            - { name: console, containerPort: 8476 }
            - { name: metrics, containerPort: 9090 }
          # /livez answers while the node waits for the others or fetches data, so neither gets it killed.
          startupProbe:
            httpGet: { scheme: {{ $scheme }}, port: metrics, path: /livez }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { scheme: {{ $scheme }}, port: metrics, path: /livez }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # Outlasts the elections after the loss of a pod, during which no node is ready.
          readinessProbe:
            httpGet: { scheme: {{ $scheme }}, port: metrics, path: /readyz }
            periodSeconds: 4
            timeoutSeconds: 4
            failureThreshold: 6
          lifecycle:
            # Serves until the proxies of the Service have dropped the pod.
            preStop: { exec: { command: [sleep, "5"] } }
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/caxton, readOnly: true }
            {{- range $folder, $_ := $secrets }}
            - { name: {{ $folder }}, mountPath: /secrets/{{ $folder }}, readOnly: true }
            {{- end }}
            {{- if $needsCa }}
            - { name: kubernetes-ca, mountPath: {{ $caFolder }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- range $folder, $secret := $secrets }}
        - { name: {{ $folder }}, secret: { secretName: {{ quote $secret.name }}, defaultMode: 288 } }
        {{- end }}
        {{- if $needsCa }}
        - { name: kubernetes-ca, configMap: { name: kube-root-ca.crt } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
