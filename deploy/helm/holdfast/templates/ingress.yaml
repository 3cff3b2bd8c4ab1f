{{- if include "holdfast.isRouted" (list "ingress" .Values.ingress "hosts") }}
{{- $ingress := .Values.ingress }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations: {{ $ingress.annotations | default dict | toJson }}
spec:
  {{- include "holdfast.ingressSpec" (list $ingress $ingress.hosts (include "holdfast.fullname" .) (include "holdfast.port" . | int)) | nindent 2 }}
{{- end }}
