{{- if .Values.server.enabled }}
{{- $config := include "slipway.config" . }}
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
spec:
  selector: { app: {{ .Release.Name | quote }} }
  ports:
    # Slipway's own edge proxy. It serves only the regions whose `edge` option is not "replicated".
    - { name: edge, port: 80, targetPort: edge }
    - { name: control, port: 7070 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "slipway.serverMetadata" . | nindent 2 }}
spec:
  {{- /* The name, serviceName, selector and volumeClaimTemplates are immutable. They must match existing installations. */}}
  serviceName: {{ .Release.Name | quote }}
  # Two Slipway processes cannot share a data directory. A StatefulSet starts a new pod only after the previous one has terminated.
  replicas: 1
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app: {{ .Release.Name | quote }} }
  template:
    metadata:
      labels:
        app: {{ .Release.Name | quote }}
        app.kubernetes.io/name: slipway
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
      # Slipway reads its configuration only at startup. The checksum restarts the pod when the configuration changes.
      annotations: {{ merge (dict "checksum/config" (sha256sum $config)) .Values.server.podAnnotations | toJson }}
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
          env:
            - { name: SLIPWAY_CONFIG, value: /etc/slipway/config.json }
            {{- range .Values.server.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - { name: edge, containerPort: 8000 }
            - { name: control, containerPort: 7070 }
          readinessProbe:
            tcpSocket: { port: edge }
            periodSeconds: 1
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/slipway }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.server.secretName }}
            - { name: secret, mountPath: /etc/slipway-secret }
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ .Release.Name | quote }} } }
        - { name: tmp, emptyDir: {} }
        {{- with .Values.server.secretName }}
        - { name: secret, secret: { secretName: {{ quote . }} } }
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
