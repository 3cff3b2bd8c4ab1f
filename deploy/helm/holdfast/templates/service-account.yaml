{{- $account := .Values.serviceAccount | default dict }}
{{- if $account.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- set (include "holdfast.metadata" . | fromYaml) "name" (include "holdfast.account" .) | toYaml | nindent 2 }}
  annotations: {{ $account.annotations | default dict | toJson }}
{{- end }}
