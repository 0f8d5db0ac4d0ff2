{{/*
The Job of a hook, which runs `dynaring` with .args, against the Service unless it .isOffline. .root is
the chart, .events are Helm's, and .args and .env are lists. Lower .weights run first.

Argo CD also runs hooks before the installation, so all that they refer to is optional.
*/}}
{{- define "dynaring.hook" -}}
{{- $hook := . -}}
{{- with .root -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "dynaring.name" . }}-{{ $hook.name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook.events }}
    helm.sh/hook-weight: {{ $hook.weight | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ $hook.retries }}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- $labels := set (include "dynaring.releaseLabels" . | fromYaml) "app.kubernetes.io/component" "hook" }}
      labels: {{- merge $labels .Values.hook.podLabels (.Values.commonLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.hook.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "dynaring.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $hook.name }}
          image: {{ include "dynaring.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: {{- $hook.args | toYaml | nindent 12 }}
          env:
            {{- with $hook.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if not $hook.isOffline }}
            {{- include "dynaring.operatorEnv" (dict "root" . "host" (include "dynaring.host" .)) | nindent 12 }}
            {{- end }}
          {{- $resources := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "memory" "64Mi") }}
          {{- /* Where the nodes have a CPU limit, a quota may demand one of every pod. */}}
          {{- if dig "limits" "cpu" "" .Values.resources }}
          {{- $resources = mergeOverwrite $resources (dict "requests" (dict "cpu" "100m") "limits" (dict "cpu" "100m")) }}
          {{- end }}
          resources: {{- .Values.hook.resources | default $resources | toYaml | nindent 12 }}
          securityContext: {{- include "dynaring.securityContext" .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- with .Values.tls.clients.existingSecret }}
          volumeMounts:
            - {name: tls-clients, mountPath: /etc/dynaring/tls-clients, readOnly: true}
      volumes:
        - name: tls-clients
          secret:
            secretName: {{ quote . }}
            optional: true
            {{- if ne $hook.root.Values.tls.clients.authClients "yes" }}
            items:
              - {key: ca.crt, path: ca.crt}
            {{- end }}
      {{- end }}
{{- end }}
{{- end }}
