{{/* Leaves space for the suffixes of pods, Services and revisions within 63 characters. A hash keeps long names apart. */}}
{{- define "caxton.name" -}}
{{- $own := ternary .Release.Name (printf "%s-caxton" .Release.Name) (contains "caxton" .Release.Name) -}}
{{- $name := .Values.fullnameOverride | default $own -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]*[a-z0-9])?$" $name) -}}
{{- fail (printf "%q can't be the name of a Service, which begins with a letter and has only a-z, 0-9 and '-'. Choose another name for the release, or set fullnameOverride. (INVALID_CONFIG)" $name) -}}
{{- end -}}
{{- if gt (len $name) 45 }}{{ trunc 36 $name }}-{{ sha256sum $name | trunc 8 }}{{ else }}{{ $name }}{{ end -}}
{{- end }}

{{- define "caxton.instance" -}}
app.kubernetes.io/name: caxton
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "caxton.selector" -}}
{{ include "caxton.instance" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the root context and the suffix of the name. */}}
{{- define "caxton.metadata" -}}
{{- $root := first . -}}
name: {{ include "caxton.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "caxton.instance" $root | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | replace "+" "_" | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{- define "caxton.serviceHost" -}}
{{ include "caxton.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "caxton.podDomain" -}}
{{ include "caxton.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Where the data is: embedded, own-nats or existing-nats. */}}
{{- define "caxton.storage" -}}
{{- if .Values.nats.servers }}existing-nats{{ else if eq (int .Values.replicas) 1 }}embedded{{ else }}own-nats{{ end -}}
{{- end }}

{{/* The Secrets that the nodes read, as JSON, by their folder below /secrets. "value" is empty for the one that the job makes. */}}
{{- define "caxton.secrets" -}}
{{- $isOwn := eq (include "caxton.storage" .) "own-nats" -}}
{{- $v := .Values -}}
{{- $secrets := dict -}}
{{- range list
  (list "tls" $v.tls.enabled "tls" $v.tls.existingSecret (list "tls.crt" "tls.key"))
  (list "auth" $v.auth.enabled "auth" $v.auth.existingSecret (list "operator-token"))
  (list "cluster" $isOwn "cluster" $v.cluster.existingSecret (list "cluster-secret"))
  (list "cluster-tls" (and $isOwn $v.cluster.tls.enabled) "cluster.tls" $v.cluster.tls.existingSecret (list "tls.crt" "tls.key" "ca.crt"))
  (list "nats" $v.nats.existingSecret "nats" $v.nats.existingSecret list) -}}
{{- if index . 1 -}}
{{- $name := index . 3 | default (printf "%s-credentials" (include "caxton.name" $)) -}}
{{- $value := ternary "" (printf "%s.existingSecret" (index . 2)) (empty (index . 3)) -}}
{{- $_ := set $secrets (first .) (dict "name" $name "value" $value "keys" (last .)) -}}
{{- end -}}
{{- end -}}
{{- toJson $secrets -}}
{{- end }}

{{/* Fields that the pods of the nodes, of the job and of the test share. */}}
{{- define "caxton.pod" -}}
# A Service named caxton-cluster would set CAXTON_CLUSTER_PORT.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "caxton.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | replace "+" "_" }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "caxton.toolResources" -}}
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 256Mi }
{{- end }}
