{{- $name := printf "slipway-region-%s" .Values.region.name }}
{{- if .Values.region.createNamespace }}
{{- /* Helm rejects an existing object that the release does not own, so skip such a namespace. The lookup is empty without a cluster. */}}
{{- $existing := lookup "v1" "Namespace" "" .Values.region.namespace }}
{{- $owner := dig "metadata" "annotations" dict $existing }}
{{- $isOwn := and (eq (get $owner "meta.helm.sh/release-name") .Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") .Release.Namespace) }}
{{- if or (not $existing) $isOwn }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .Values.region.namespace | quote }}
  annotations:
    # Deleting the namespace would delete the applications and their volumes.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}
{{- end }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "slipway.account" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "slipway.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "slipway.regionMetadata" (list . $name) | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [secrets, pods], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [batch], resources: [jobs], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list, watch, create, patch, delete] }
  # Used to check whether an application's patch may reference these resources.
  - { apiGroups: [""], resources: [secrets, configmaps, serviceaccounts, persistentvolumeclaims], verbs: [get] }
  # Used to report the result of a failed probe, and to detect every eviction of a release command.
  - { apiGroups: [""], resources: [events], verbs: [list] }
  # Used to omit the default resource requests if the namespace has its own.
  - { apiGroups: [""], resources: [limitranges], verbs: [list] }
  # Used by `slipway logs` and `slipway run`.
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/attach], verbs: [get, create] }
  {{- if .Values.edge.enabled }}
  # Used to publish the routes, to give each environment a name, and to query the edge replicas.
  - { apiGroups: [""], resources: [configmaps], verbs: [list, watch, create, patch] }
  - { apiGroups: [""], resources: [services], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [""], resources: [pods/proxy], verbs: [get, create] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "slipway.regionMetadata" (list . $name) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - kind: ServiceAccount
    name: {{ include "slipway.account" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
