{{- if include "holdfast.isRouted" (list "httpRoute" .Values.httpRoute "parentRefs") }}
{{- $route := .Values.httpRoute }}
{{- $backend := dict "name" (include "holdfast.fullname" .) "port" (include "holdfast.port" . | int) }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations: {{ $route.annotations | default dict | toJson }}
spec:
  parentRefs: {{ toJson $route.parentRefs }}
  {{- with $route.hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    {{- range $route.rules | default (list dict) }}
    - {{ include "holdfast.overlay" (list . (dict "backendRefs" (list $backend))) }}
    {{- end }}
{{- end }}
