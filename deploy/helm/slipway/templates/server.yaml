{{- if .Values.server.enabled }}
{{- $config := include "slipway.config" . }}
{{- $name := include "slipway.fullname" . }}
{{- $service := .Values.service | default dict }}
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
kind: StatefulSet
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
spec:
  {{- /* The name, serviceName, selector and volumeClaimTemplates are immutable. They must match existing installations. */}}
  serviceName: {{ quote $name }}
  # Two Slipway processes cannot share a data directory. A StatefulSet starts a new pod only after the previous one has terminated.
  replicas: 1
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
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
      terminationGracePeriodSeconds: 60
      # Lets the pod's init process reap orphaned processes, which Node does not do.
      shareProcessNamespace: true
      {{- include "slipway.pod" (list . .Values.server) | nindent 6 }}
      containers:
        - name: slipway
          {{- include "slipway.container" (list . .Values.server) | nindent 10 }}
          resources: {{ include "slipway.overlay" (list .Values.server.resources .Values.resources) }}
          env:
            - { name: SLIPWAY_CONFIG, value: /etc/slipway/config.json }
            {{- range .Values.server.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - { name: edge, containerPort: 8000 }
            - { name: control, containerPort: 7070 }
          # Slipway responds only after it has connected to its database and migrated its data.
          startupProbe: {{ include "slipway.serverProbe" (list "/healthz" (dict "periodSeconds" 1 "timeoutSeconds" 5 "failureThreshold" 3600) .Values.startupProbe) }}
          # During a database outage, the Service must still reach Slipway's own edge proxy, and the API that explains the outage.
          {{- $readiness := dict "periodSeconds" 2 "timeoutSeconds" 5 "failureThreshold" 15 }}
          {{- /*
          The default is a TCP probe. In an installation that began with the plain manifest, kubectl owns `tcpSocket`, so Helm
          cannot remove it, and Kubernetes rejects a probe with a second handler.
          */}}
          {{- if not (pick (.Values.readinessProbe | default dict) "httpGet" "exec" "grpc") }}
          {{- $_ := set $readiness "tcpSocket" (dict "port" "control") }}
          {{- end }}
          readinessProbe: {{ include "slipway.serverProbe" (list "/readyz?exclude=database" $readiness .Values.readinessProbe) }}
          livenessProbe: {{ include "slipway.serverProbe" (list "/healthz" (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 12) .Values.livenessProbe) }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/slipway }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.server.secretName }}
            - { name: secret, mountPath: /etc/slipway-secret }
            {{- end }}
            {{- range concat (.Values.volumeMounts | default list) (.Values.extraVolumeMounts | default list) }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ quote $name }} } }
        - { name: tmp, emptyDir: {} }
        {{- with .Values.server.secretName }}
        - { name: secret, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- range concat (.Values.volumes | default list) (.Values.extraVolumes | default list) }}
        - {{ toJson . }}
        {{- end }}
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
