{{- if .Values.server.enabled }}
{{- $config := include "slipway.config" . }}
{{- $name := include "slipway.fullname" . }}
{{- $service := .Values.service | default dict }}
{{- $hasReplicas := include "slipway.hasReplicas" . }}
{{- $shutdownDelay := .Values.server.shutdownDelaySeconds | default 15 }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
data:
  config.json: |
    {{- $config | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "slipway.serviceType" $service | nindent 2 }}
  selector: { app: {{ quote $name }} }
  ports:
    # Slipway's own edge proxy. It serves only the regions whose `edge` option is not "replicated".
    - { name: edge, port: {{ $service.port | default 80 }}, targetPort: edge }
    - { name: control, port: 7070 }
---
apiVersion: apps/v1
kind: {{ if $hasReplicas }}Deployment{{ else }}StatefulSet{{ end }}
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
spec:
  {{- if $hasReplicas }}
  replicas: {{ .Values.replicaCount | default 2 }}
  # Gives the ingress controller time to add a new replica before an old one terminates.
  minReadySeconds: 3
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  {{- else }}
  {{- /* The name, serviceName, selector and volumeClaimTemplates are immutable. They must match existing installations. */}}
  serviceName: {{ quote $name }}
  # Two Slipway processes cannot share a data directory. A StatefulSet starts a new pod only after the previous one has terminated.
  replicas: 1
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  {{- end }}
  selector:
    matchLabels: { app: {{ quote $name }} }
  template:
    metadata:
      # Slipway reads its configuration only at startup. The checksum restarts the pod when the configuration changes.
      {{- $labels := dict "app" $name "app.kubernetes.io/name" (include "slipway.name" .) "app.kubernetes.io/instance" .Release.Name }}
      {{- include "slipway.podMetadata" (list . .Values.server $labels (dict "checksum/config" (sha256sum $config))) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "slipway.account" . | quote }}
      # Longer than the 30 seconds that the edge proxy allows for in-flight requests.
      terminationGracePeriodSeconds: {{ if $hasReplicas }}{{ add $shutdownDelay 60 }}{{ else }}60{{ end }}
      # Lets the pod's init process reap orphaned processes, which Node does not do.
      shareProcessNamespace: true
      {{- include "slipway.pod" (list . .Values.server) | nindent 6 }}
      {{- if (.Values.move | default dict).enabled }}
      # Without this wait, the replicas could create a new installation in the databases before the move fills them.
      initContainers:
        - name: await-move
          {{- include "slipway.serverContainer" . | nindent 10 }}
          args: [move-to-replicas, --wait]
      {{- end }}
      containers:
        - name: slipway
          {{- include "slipway.serverContainer" . | nindent 10 }}
          {{- if $hasReplicas }}
          # The replica keeps accepting requests until the Service and the ingress controller have removed it.
          lifecycle: { preStop: { sleep: { seconds: {{ $shutdownDelay }} } } }
          {{- end }}
          ports:
            - { name: edge, containerPort: 8000 }
            - { name: control, containerPort: 7070 }
            {{- if $hasReplicas }}
            - { name: peer, containerPort: 7071 }
            {{- end }}
          # Slipway responds only after it has connected to its database and migrated its data.
          startupProbe: {{ include "slipway.serverProbe" (list "/healthz" (dict "periodSeconds" 1 "timeoutSeconds" 5 "failureThreshold" 3600) .Values.startupProbe) }}
          # During a database outage, the Service must still reach Slipway's own edge proxy, and the API that explains the outage.
          {{- $readiness := dict "periodSeconds" 2 "timeoutSeconds" 5 "failureThreshold" 15 }}
          {{- /*
          A single pod has a TCP probe. In an installation that began with the plain manifest, kubectl owns `tcpSocket`, so Helm
          cannot remove it, and Kubernetes rejects a probe with a second handler.
          */}}
          {{- if $hasReplicas }}
          {{- /* Another replica can take the requests, so remove a frozen one early. */}}
          {{- $_ := set $readiness "failureThreshold" 2 }}
          {{- else if not (pick (.Values.readinessProbe | default dict) "httpGet" "exec" "grpc") }}
          {{- $_ := set $readiness "tcpSocket" (dict "port" "control") }}
          {{- end }}
          readinessProbe: {{ include "slipway.serverProbe" (list "/readyz?exclude=database" $readiness .Values.readinessProbe) }}
          livenessProbe: {{ include "slipway.serverProbe" (list "/healthz" (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 12) .Values.livenessProbe) }}
      volumes:
        {{- include "slipway.serverVolumes" . | nindent 8 }}
{{- if $hasReplicas }}
        - { name: data, emptyDir: {} }
      {{- include "slipway.spread" (printf "app: %q" $name) | nindent 6 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: {{ quote $name }} }
{{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.server.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.server.storage.size | quote }} }
{{- end }}
{{- end }}
