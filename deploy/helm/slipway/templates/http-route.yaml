{{- if .Values.httpRoute.parentRefs }}
{{- $name := include "slipway.edge" . }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  {{- include "slipway.regionMetadata" (list . $name) | nindent 2 }}
  annotations: {{ toJson .Values.httpRoute.annotations }}
spec:
  parentRefs: {{ toJson .Values.httpRoute.parentRefs }}
  {{- with .Values.httpRoute.hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    # A GRPCRoute cannot share its host names with an HTTPRoute, so this rule selects gRPC calls by their content type.
    - matches:
        - headers: [{ name: content-type, value: application/grpc }]
        - headers: [{ name: content-type, value: application/grpc+proto }]
      backendRefs: [{ name: {{ $name }}-grpc, port: 80 }]
    - backendRefs: [{ name: {{ $name }}, port: 80 }]
{{- end }}
