{{- /* A single server has no budget, because a budget would block every node drain. */}}
{{- if .Values.cluster.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  # Any two servers may hold the only copies of a partition.
  maxUnavailable: 1
  # No server is ready while the shared log is down. That must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "holdfast.selector" . }}
{{- end }}
