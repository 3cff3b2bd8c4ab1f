{{- $ingress := .Values.server.ingress }}
{{- if include "slipway.isRouted" (list "server.ingress" $ingress "hosts") }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- /* The suffix avoids the Ingress of the earlier plain manifest, which routes application traffic. */}}
  name: {{ printf "%s-api" (include "slipway.fullname" .) | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "slipway.labels" . | nindent 4 }}
  annotations: {{ $ingress.annotations | default dict | toJson }}
spec:
  {{- include "slipway.ingressSpec" (list $ingress $ingress.hosts (include "slipway.fullname" .) 7070) | nindent 2 }}
{{- end }}
