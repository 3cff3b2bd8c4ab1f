{{- $ingress := .Values.ingress }}
{{- range $suffix, $hosts := dict "" $ingress.hosts "-grpc" $ingress.grpcHosts }}
{{- if and $hosts (include "slipway.hasIngress" $) }}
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
  {{- include "slipway.ingressSpec" (list $ingress $hosts $name 80) | nindent 2 }}
{{- end }}
{{- end }}
