{{- /* Runs files/prepare.ts before Helm or Argo CD changes anything. A template can't make a Secret once: it is rendered again for each sync. */}}
{{- define "caxton.hook" -}}
{{ include "caxton.metadata" (list (first .) "-prepare") }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade,pre-rollback
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $name := include "caxton.name" . }}
{{- $secrets := include "caxton.secrets" . | fromJson }}
{{- $readable := list (print $name "-credentials") }}
{{- range $secrets }}{{ $readable = append $readable .name }}{{ end }}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{- $host := include "caxton.serviceHost" . }}
{{- $names := list $name (trimSuffix ".svc" $host) $host (print $host "." .Values.clusterDomain) (print "*." (include "caxton.podDomain" .)) }}
{{- $plan := dict "name" $name "namespace" .Release.Namespace "host" $host "certificateNames" (concat $names .Values.tls.extraNames)
  "storage" (include "caxton.storage" .) "replicas" (int .Values.replicas) "secrets" $secrets
  "persistence" .Values.persistence "upgradeWhileDegraded" (.Values.upgradeWhileDegraded | default false) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "caxton.hook" (list . -3) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "caxton.hook" (list . -3) | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ $name }}] }
  - { apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ uniq $readable | toJson }} }
  - { apiGroups: [""], resources: [pods], verbs: [get], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}] }
  {{- if has (print $name "-credentials") (rest $readable) }}
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "caxton.hook" (list . -2) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-prepare }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-prepare, namespace: {{ quote .Release.Namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "caxton.hook" (list . -1) | nindent 2 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "caxton.instance" . | nindent 8 }}
        # A sidecar would keep the job from ending.
        sidecar.istio.io/inject: "false"
    spec:
      {{- include "caxton.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-prepare
      restartPolicy: Never
      containers:
        - name: prepare
          {{- include "caxton.container" . | nindent 10 }}
          {{- include "caxton.toolResources" . | nindent 10 }}
          command: [/opt/caxton/libexec/node, --no-warnings, --input-type=module-typescript, --eval]
          args:
            - |
              {{- .Files.Get "files/prepare.ts" | nindent 14 }}
          env:
            - { name: PLAN, value: {{ toJson $plan | quote }} }
            - { name: LD_LIBRARY_PATH, value: /opt/caxton/libexec/lib }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: { medium: Memory } }
