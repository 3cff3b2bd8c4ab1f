{{- $ingress := .Values.ingress }}
{{- range $suffix, $hosts := dict "" $ingress.hosts "-grpc" $ingress.grpcHosts }}
{{- if $hosts }}
{{- $name := print (include "slipway.edge" $) $suffix }}
{{- $annotations := deepCopy $ingress.annotations }}
{{- if $suffix }}
{{- /* Traefik prefers the longer rule by default, so a wildcard in `hosts` could take the requests of `grpcHosts`. */}}
{{- $annotations = mergeOverwrite $annotations (dict "traefik.ingress.kubernetes.io/router.priority" "1000") $ingress.grpcAnnotations }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "slipway.regionMetadata" (list $ $name) | nindent 2 }}
  annotations: {{ toJson $annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: {{ $name }}, port: { number: 80 } } } }
    {{- end }}
{{- end }}
{{- end }}
