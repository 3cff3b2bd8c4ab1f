{{- /* The rules that involve several values. values.schema.json has the rules for single values. */}}
{{- include "holdfast.checkConventions" . }}
{{- if and .Values.backup.to (not .Values.envSecrets) }}
{{- fail "`backup.to` requires credentials. Add a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to `envSecrets`." }}
{{- end }}
{{- $count := .Values.replicaCount | default 0 | int }}
{{- if and (gt $count 1) (not .Values.cluster.enabled) }}
{{- fail "`replicaCount` must be 1, because two servers cannot share a data directory. For several servers, set `cluster.enabled`." }}
{{- end }}
{{- if and (eq $count 1) .Values.cluster.enabled }}
{{- fail "A cluster needs at least two servers. Raise or remove `replicaCount`." }}
{{- end }}
{{- if (.Values.autoscaling | default dict).enabled }}
{{- fail "`autoscaling.enabled` must be false, because a server is stateful. Set `cluster.replicas`, and autoscale your handlers." }}
{{- end }}
