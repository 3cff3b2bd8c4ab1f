{{- define "holdfast.metadata" -}}
name: {{ .Release.Name | quote }}
namespace: {{ .Release.Namespace | quote }}
labels:
  app.kubernetes.io/name: holdfast
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "holdfast.selector" -}}
{ app: {{ .Release.Name | quote }} }
{{- end }}

{{- /* The arguments of the `holdfast` command. "$" is doubled, because Kubernetes expands $(NAME) in arguments. */}}
{{- define "holdfast.args" -}}
{{- $settings := deepCopy .Values.settings }}
{{- range $name, $value := .Values.backup }}
{{- if $value }}{{ $_ := set $settings (print "backup." $name) $value }}{{ end }}
{{- end }}
{{- if .Values.cluster.enabled }}{{ $_ := set $settings "cluster.port" .Values.cluster.port }}{{ end -}}
- serve
{{- range $name, $value := $settings }}
{{- /* Helm reads an unquoted on or off as a Boolean. */}}
{{- if kindIs "bool" $value }}{{ $value = ternary "on" "off" $value }}{{ end }}
- {{ print "--set=" $name "=" (ternary $value (toJson $value) (kindIs "string" $value)) | replace "$" "$$" | toJson }}
{{- end }}
{{- end }}

{{- /* The request of a probe. Takes the root context and the path. */}}
{{- define "holdfast.probe" -}}
{{- $scheme := ternary "HTTP" "HTTPS" (empty (get (index . 0).Values.settings "ingress.tls.certFile")) -}}
httpGet: { path: {{ index . 1 }}, port: ingress, scheme: {{ $scheme }} }
{{- end }}
