# Records the region, so that the next upgrade can detect a change of its name or namespace.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "slipway.regionRecord" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "slipway.labels" . | nindent 4 }}
data: {{ pick .Values.region "name" "namespace" | toJson }}
{{- if and .Release.IsInstall (not .Values.region.allowChange) }}
---
# Argo CD renders every revision as an installation, and cannot read the record above. If the region changes, the API server
# rejects this object, which fails the sync before Argo CD applies the other objects.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-region-lock" (include "slipway.fullname" .) | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "slipway.labels" . | nindent 4 }}
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
immutable: true
data: {{ pick .Values.region "name" "namespace" | toJson }}
{{- end }}
