{{- if and (eq (int .Values.replicas) 2) (not .Values.nats.servers) }}
{{- fail "replicas is 2, but the nodes' own nats-servers keep three copies of the data. Set replicas to 1 or 3, or name an existing NATS cluster in nats.servers. (INVALID_CONFIG)" }}
{{- end }}

{{- /* lookup finds nothing in 'helm template' and in a new namespace. The job of prepare.yaml checks the Secrets then. */}}
{{- range include "caxton.secrets" . | fromJson }}
{{- if and .value (lookup "v1" "ServiceAccount" $.Release.Namespace "default") }}
{{- if not (lookup "v1" "Secret" $.Release.Namespace .name) }}
{{- fail (printf "%s names the Secret %s, which is not in the namespace %s. Create it first, or remove the value. (INVALID_CONFIG)" .value .name $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- end }}
