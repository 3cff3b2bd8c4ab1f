{{- if include "slipway.hasHttpRoute" . }}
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
    {{- range $rule := .Values.httpRoute.rules | default (list dict) }}
    {{- /* A GRPCRoute cannot share its host names with an HTTPRoute, so a copy of the rule selects gRPC calls by content type. */}}
    {{- $matches := list }}
    {{- range $match := $rule.matches | default (list dict) }}
    {{- range list "application/grpc" "application/grpc+proto" }}
    {{- $headers := append ($match.headers | default list) (dict "name" "content-type" "value" .) }}
    {{- $matches = append $matches (set (deepCopy $match) "headers" $headers) }}
    {{- end }}
    {{- end }}
    - {{ include "slipway.overlay" (list $rule (dict "matches" $matches "backendRefs" (list (dict "name" (print $name "-grpc") "port" 80)))) }}
    - {{ include "slipway.overlay" (list $rule (dict "backendRefs" (list (dict "name" $name "port" 80)))) }}
    {{- end }}
{{- end }}
