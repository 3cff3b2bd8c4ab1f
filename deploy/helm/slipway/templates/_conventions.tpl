{{- /*
The values that Helm charts conventionally accept. Both charts have this file, with their own prefix. Every value that is
read here may be absent, because `helm upgrade --reuse-values` keeps the defaults of the installed chart version.
*/}}

{{- define "slipway.name" -}}
{{ .Values.nameOverride | default "slipway" }}
{{- end }}

{{- /* The name of the main objects. The default never includes the chart's name, because it identifies existing volumes. */}}
{{- define "slipway.fullname" -}}
{{- $name := .Values.nameOverride | default "" }}
{{- .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-" $name) (contains $name .Release.Name)) }}
{{- end }}

{{- /* Merges a list of maps into JSON. A later entry replaces an earlier one with the same key, and null removes it. */}}
{{- define "slipway.overlay" -}}
{{- $result := dict }}
{{- range $map := . }}
{{- range $key, $value := $map }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $result $key }}{{ else }}{{ $_ := set $result $key $value }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{- /* The image fields of a container. `image` is a reference, or a map of its parts. */}}
{{- define "slipway.image" -}}
{{- $image := .Values.image }}
{{- $policy := .Values.imagePullPolicy }}
{{- if kindIs "map" $image }}
{{- $policy = $image.pullPolicy | default $policy }}
{{- $tag := $image.tag | default (ternary .Chart.AppVersion "" (empty $image.digest)) }}
{{- /* Helm reads an unquoted number as a float, which would print with an exponent. */}}
{{- if not (kindIs "string" $tag) }}{{ $tag = int64 $tag | toString }}{{ end }}
{{- $parts := $image }}
{{- $image = $parts.repository | default "" }}
{{- if $image }}
{{- with $parts.registry }}{{ $image = print . "/" $image }}{{ end }}
{{- with $tag }}{{ $image = print $image ":" . }}{{ end }}
{{- with $parts.digest }}{{ $image = print $image "@" . }}{{ end }}
{{- end }}
{{- end -}}
image: {{ required "Set `image`, or `image.repository` and `image.tag`, to the image that you built from apps/slipway/Dockerfile." $image | quote }}
{{- with $policy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{- /* The pod's `imagePullSecrets` field. An entry of the value is a name, or a map with a name. */}}
{{- define "slipway.pullSecrets" -}}
{{- with .Values.imagePullSecrets -}}
imagePullSecrets:
  {{- range . }}
  - {{ ternary (dict "name" .) . (kindIs "string" .) | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* The labels of a pod as JSON. Takes the chart's own labels and the `podLabels`. */}}
{{- define "slipway.podLabels" -}}
{{- $own := index . 0 }}
{{- range $key, $value := index . 1 }}
{{- if and (hasKey $own $key) (ne (get $own $key) $value) }}
{{- fail (printf "`podLabels` cannot change the label %q, because it identifies the chart's pods. Use another label." $key) }}
{{- end }}
{{- end }}
{{- include "slipway.overlay" . }}
{{- end }}

{{- /* Takes a list of overrides. The defaults meet the restricted Pod Security Standard. */}}
{{- define "slipway.podSecurityContext" -}}
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- include "slipway.overlay" (prepend . $defaults) }}
{{- end }}

{{- /* Takes a list of overrides. */}}
{{- define "slipway.securityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- include "slipway.overlay" (prepend . $defaults) }}
{{- end }}

{{- /*
A probe as JSON. Takes the default request, the default timing and the override. `helm create` generates the port "http" and
the path "/". They select the default port and path, because "/" is not a health check.
*/}}
{{- define "slipway.probe" -}}
{{- $default := index . 0 }}
{{- $override := index . 2 | default dict }}
{{- $probe := include "slipway.overlay" (rest .) | fromJson }}
{{- if not (pick $probe "exec" "tcpSocket" "grpc") }}
{{- $_ := set $probe "httpGet" (include "slipway.overlay" (list $default $override.httpGet) | fromJson) }}
{{- end }}
{{- range $handler := pick $probe "httpGet" "tcpSocket" }}
{{- if eq (toString $handler.port) "http" }}{{ $_ := set $handler "port" $default.port }}{{ end }}
{{- if and (eq (toString $handler.path) "/") (eq (toString $handler.port) $default.port) }}{{ $_ := set $handler "path" $default.path }}{{ end }}
{{- end }}
{{- toJson $probe }}
{{- end }}

{{- /* The `type` field of a Service. Takes the Service's values. */}}
{{- define "slipway.serviceType" -}}
{{- with (. | default dict).type }}{{ if ne . "ClusterIP" }}type: {{ . }}{{ end }}{{ end }}
{{- end }}

{{- /*
Returns "true" if the chart creates an Ingress or an HTTPRoute. Takes its path in the values, its values, and the keys of
which it needs one. Without `enabled`, the object is created if one of those keys is set.
*/}}
{{- define "slipway.isRouted" -}}
{{- $path := index . 0 }}
{{- $values := index . 1 | default dict }}
{{- $isConfigured := false }}
{{- range slice . 2 }}{{ if get $values . }}{{ $isConfigured = true }}{{ end }}{{ end }}
{{- if and $values.enabled (not $isConfigured) }}
{{- fail (printf "`%s.enabled` is true, so set `%s.%s`." $path $path (index . 2)) }}
{{- end }}
{{- if and $isConfigured (ne (toJson $values.enabled) "false") }}true{{ end }}
{{- end }}

{{- /* The `spec` of an Ingress. Takes its values, the hosts, the Service and its port. A host is a name, or a map with paths. */}}
{{- define "slipway.ingressSpec" -}}
{{- $backend := dict "service" (dict "name" (index . 2) "port" (dict "number" (index . 3))) -}}
rules:
  {{- range index . 1 }}
  {{- $rule := ternary (dict "host" .) . (kindIs "string" .) }}
  - host: {{ quote $rule.host }}
    http:
      paths:
        {{- range $rule.paths | default (list dict) }}
        - {{ dict "path" (.path | default "/") "pathType" (.pathType | default "Prefix") "backend" $backend | toJson }}
        {{- end }}
  {{- end }}
{{- with (index . 0).className }}
ingressClassName: {{ quote . }}
{{- end }}
{{- with (index . 0).tls }}
tls: {{ toJson . }}
{{- end }}
{{- end }}

{{- /* Rejects values that the chart would otherwise ignore, and a rename that would start on an empty volume. */}}
{{- define "slipway.checkConventions" -}}
{{- if eq (toJson .Values.enabled) "false" }}
{{- fail (printf "`enabled` is false, but the chart is being rendered. Add `condition: %s.enabled` to the parent chart's dependency." .Chart.Name) }}
{{- end }}
{{- if and .Values.httpRoute (ne (toJson .Values.httpRoute.enabled) "false") .Values.httpRoute.hostnames (not .Values.httpRoute.parentRefs) }}
{{- fail "`httpRoute.hostnames` requires a Gateway. Set `httpRoute.parentRefs`." }}
{{- end }}
{{- $name := include "slipway.fullname" . }}
{{- /* A StatefulSet adds 11 characters to its name for a label value. */}}
{{- if and (gt (len $name) 52) (ne $name .Release.Name) }}
{{- fail (printf "The name %q is longer than 52 characters. Set a shorter `fullnameOverride`." $name) }}
{{- end }}
{{- /* The lookup is empty without a cluster. */}}
{{- if .Release.IsUpgrade }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $isOfChart := regexMatch (printf "^%s-[0-9]+\\." $.Chart.Name) (get $labels "helm.sh/chart") }}
{{- if and $isOfChart (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (ne .metadata.name $name) }}
{{- fail (printf "This upgrade renames the StatefulSet %q to %q, which would start on an empty volume. Set `fullnameOverride` to %q." .metadata.name $name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
