{{- if .Values.edge.enabled }}
{{- $name := include "slipway.edge" . }}
{{- $metadata := include "slipway.regionMetadata" (list . $name) }}
{{- $selector := include "slipway.edgeSelector" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [pods], verbs: [list, watch] }
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [slipway-routes-{{ .Values.region.name }}]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Values.region.namespace | quote }} }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- $metadata | nindent 2 }}
spec:
  replicas: {{ .Values.edge.replicas }}
  # Gives the ingress controller time to add a new replica before an old one terminates.
  minReadySeconds: 3
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- $labels := set (fromYaml $selector) "app.kubernetes.io/instance" .Release.Name }}
      {{- include "slipway.podMetadata" (list . .Values.edge $labels dict) | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      # After the shutdown delay, a replica allows 30 seconds for in-flight requests.
      terminationGracePeriodSeconds: {{ add .Values.edge.shutdownDelaySeconds 45 }}
      {{- include "slipway.pod" (list . .Values.edge) | nindent 6 }}
      {{- include "slipway.spread" $selector | nindent 6 }}
      containers:
        - name: edge
          {{- include "slipway.container" (list . .Values.edge) | nindent 10 }}
          resources: {{ toJson .Values.edge.resources }}
          args:
            - edge
            - --region={{ .Values.region.name }}
            # A preStop hook would not delay a replica that stops itself, and would keep a restarting replica ready.
            - --shutdown-delay={{ .Values.edge.shutdownDelaySeconds }}
            {{- with .Values.edge.trustProxies }}
            - {{ printf "--trust-proxies=%s" (join "," .) | quote }}
            {{- end }}
            {{- with .Values.edge.trustHeaders }}
            - {{ printf "--trust-headers=%s" (join "," .) | quote }}
            {{- end }}
          ports:
            - { name: web, containerPort: 8000 }
            - { name: admin, containerPort: 8001 }
          startupProbe:
            httpGet: { path: /live, port: admin }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 180
          readinessProbe:
            httpGet: { path: /ready, port: admin }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /live, port: admin }
            timeoutSeconds: 5
            failureThreshold: 6
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- $metadata | nindent 2 }}
  {{- with (.Values.edge.service | default dict).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "slipway.serviceType" .Values.edge.service | nindent 2 }}
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - { name: http, port: 80, targetPort: web }
---
# The same replicas, for requests that the ingress controller must send over HTTP/2.
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.regionMetadata" (list . (printf "%s-grpc" $name)) | nindent 2 }}
  annotations:
    traefik.ingress.kubernetes.io/service.serversscheme: h2c
spec:
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - { name: grpc, port: 80, targetPort: web, appProtocol: kubernetes.io/h2c }
{{- end }}
