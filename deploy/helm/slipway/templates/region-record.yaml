# Records the region, so that the next upgrade can detect a change of its name or namespace.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "slipway.regionRecord" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "slipway.labels" . | nindent 4 }}
data: {{ pick .Values.region "name" "namespace" | toJson }}
