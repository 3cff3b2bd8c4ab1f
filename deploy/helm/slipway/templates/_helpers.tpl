{{- define "slipway.labels" -}}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "slipway.account" -}}
{{ .Values.serviceAccount.name | default .Release.Name }}
{{- end }}

{{- define "slipway.regionRecord" -}}
{{ .Release.Name }}-installed-region
{{- end }}

{{- /* Several regions can share a namespace, so the names of the edge's objects include the region. */}}
{{- define "slipway.edge" -}}
slipway-edge-{{ .Values.region.name }}
{{- end }}

{{- /* Slipway finds the replicas by these labels. */}}
{{- define "slipway.edgeSelector" -}}
app.kubernetes.io/name: slipway-edge
slipway/edge: {{ .Values.region.name | quote }}
{{- end }}

{{- /* The metadata of an object in the region's namespace. Takes the root context and the object's name. */}}
{{- define "slipway.regionMetadata" -}}
{{- $root := index . 0 -}}
name: {{ index . 1 | quote }}
namespace: {{ $root.Values.region.namespace | quote }}
labels:
  {{- include "slipway.labels" $root | nindent 2 }}
{{- end }}

{{- /* The metadata of Slipway's own objects. */}}
{{- define "slipway.serverMetadata" -}}
name: {{ .Release.Name | quote }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "slipway.labels" . | nindent 2 }}
{{- end }}

{{- /* The pod fields that Slipway and the edge share. Takes the root context and the component's values. */}}
{{- define "slipway.pod" -}}
{{- $root := index . 0 -}}
# Kubernetes would otherwise set variables such as SLIPWAY_PORT, which collide with Slipway's settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick (index . 1) "priorityClassName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The container fields that Slipway and the edge share. Takes the root context and the component's values. */}}
{{- define "slipway.container" -}}
image: {{ required "Set `image` to the image that you built from apps/slipway/Dockerfile." (index . 0).Values.image | quote }}
resources: {{ toJson (index . 1).resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- /* Slipway's config.json. The first region is the default one, so the regions cannot go through toJson, which sorts keys. */}}
{{- define "slipway.config" -}}
{{- $region := pick .Values.region "namespace" "rolloutTimeout" -}}
{{- if .Values.edge.enabled }}{{ $_ := set $region "edge" .Values.edge.mode }}{{ end -}}
{
  {{- range $name, $value := omit .Values.server.config "kubernetes" }}
  {{ toJson $name }}: {{ toJson $value }},
  {{- end }}
  "applications": "images",
  "kubernetes": {
    {{ toJson .Values.region.name }}: {{ toJson $region }}
    {{- range $name, $value := .Values.server.config.kubernetes }},
    {{ toJson $name }}: {{ toJson $value }}
    {{- end }}
  }
}
{{- end }}
