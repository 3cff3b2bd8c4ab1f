{{- define "slipway.movePod" -}}
metadata:
  {{- /* Without the label `app`, the Service does not select this pod. */}}
  {{- $labels := dict "app.kubernetes.io/name" "slipway-move" "app.kubernetes.io/instance" .Release.Name }}
  {{- include "slipway.podMetadata" (list . .Values.server $labels (dict "checksum/config" (include "slipway.config" . | sha256sum))) | nindent 2 }}
spec:
  # A restarted container keeps its volumes, so it continues the same move.
  restartPolicy: OnFailure
  serviceAccountName: {{ include "slipway.account" . | quote }}
  # As process 1, the command would ignore SIGTERM, and could commit the move after the Job was deleted.
  shareProcessNamespace: true
  {{- include "slipway.pod" (list . .Values.server) | nindent 2 }}
  {{- with .Values.move.backup }}
  initContainers:
    - name: restore
      {{- include "slipway.serverContainer" $ | nindent 6 }}
      # Init containers run again after a node restarts.
      command: [sh, -c, '[ -e "$SLIPWAY_DATA/restored" ] || exec slipway restore "$0"', {{ quote . }}]
  {{- end }}
  containers:
    - name: move
      {{- include "slipway.serverContainer" . | nindent 6 }}
      args: [move-to-replicas]
      terminationMessagePolicy: FallbackToLogsOnError
  volumes:
    {{- include "slipway.serverVolumes" . | nindent 4 }}
    {{- if .Values.move.backup }}
    - { name: data, emptyDir: {} }
    {{- else }}
    - { name: data, persistentVolumeClaim: { claimName: {{ printf "data-%s-0" (include "slipway.fullname" .) | quote }} } }
    {{- end }}
{{- end }}

{{- if and .Values.server.enabled (.Values.move | default dict).enabled }}
{{- $pod := include "slipway.movePod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A Job's pod template is immutable, so an upgrade with other settings must replace the Job. */}}
  name: {{ printf "%s-move-%s" (include "slipway.fullname" . | trunc 49) (sha256sum $pod | trunc 8) | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: slipway-move
    {{- include "slipway.labels" . | nindent 4 }}
spec:
  # A committed move must finish, and a failed Job would delete the pod with its log.
  backoffLimit: 1000000
  template:
    {{- $pod | nindent 4 }}
{{- end }}
