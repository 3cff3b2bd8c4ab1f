{{- /* The rules that involve several values. values.schema.json has the rules for single values. */}}
{{- include "slipway.checkConventions" . }}
{{- if or (gt (.Values.replicaCount | default 1 | int) 1) (.Values.autoscaling | default dict).enabled }}
{{- fail "Slipway runs as one pod, so `replicaCount` must be 1 and `autoscaling.enabled` must be false. To serve more traffic, raise `edge.replicas`." }}
{{- end }}
{{- if eq (toJson .Values.serviceAccount.automount) "false" }}
{{- fail "`serviceAccount.automount` must be true, because Slipway uses the Kubernetes API." }}
{{- end }}
{{- if and (include "slipway.isRouted" (list "server.ingress" .Values.server.ingress "hosts")) (not .Values.server.enabled) }}
{{- fail "`server.ingress` routes to Slipway's pod. Set `server.enabled` to true, or `server.ingress.enabled` to false." }}
{{- end }}
{{- if eq .Values.region.namespace .Release.Namespace }}
{{- fail "`region.namespace` must differ from the release's namespace, so that applications cannot use Slipway's Secrets and service account. Install with --namespace slipway." }}
{{- end }}
{{- if hasKey (.Values.server.config.kubernetes | default dict) .Values.region.name }}
{{- fail (printf "`server.config.kubernetes` must not contain the region %q. Configure that region with the `region` values." .Values.region.name) }}
{{- end }}
{{- if regexMatch "://[^:]+:.*@" (.Values.server.config.database | default "") }}
{{- fail "`server.config.database` is stored in a ConfigMap, so it must not contain a password. Use ?password-file=/etc/slipway-secret/NAME." }}
{{- end }}
{{- if or (include "slipway.hasIngress" .) (include "slipway.hasHttpRoute" .) }}
{{- if not .Values.edge.enabled }}
{{- fail "`ingress` and `httpRoute` route to the edge replicas. Set `edge.enabled` to true." }}
{{- end }}
{{- if not .Values.edge.trustProxies }}
{{- fail "Set `edge.trustProxies` to the addresses of your ingress controller. Otherwise applications cannot see their clients' addresses." }}
{{- end }}
{{- end }}
{{- /* The lookup is empty without a cluster, and before the first installation. */}}
{{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace (include "slipway.regionRecord" .)).data }}
{{- if and $installed .Release.IsUpgrade (not .Values.region.allowChange) }}
{{- if or (ne $installed.name .Values.region.name) (ne $installed.namespace .Values.region.namespace) }}
{{- fail (printf "This upgrade changes `region.name` or `region.namespace`, which takes the region's applications offline. Restore the name %q and the namespace %q, or set `region.allowChange` to true." $installed.name $installed.namespace) }}
{{- end }}
{{- end }}
