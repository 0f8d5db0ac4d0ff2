# Makes the nodes leave whose pods the upgrade is about to delete, and waits until their data has
# moved. Nothing else in the chart makes a node leave.
#
# It is part of every revision, because a rollback runs the hooks of the revision that it returns to.
# Argo CD also runs it before the installation, so all that it refers to is optional.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "dynaring.name" . }}-scale-down
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 1
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- $labels := set (include "dynaring.releaseLabels" . | fromYaml) "app.kubernetes.io/component" "hook" }}
      labels: {{- merge $labels .Values.hook.podLabels | toYaml | nindent 8 }}
      {{- with .Values.hook.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "dynaring.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale-down
          image: {{ include "dynaring.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - cluster
            - scale-down
            - {{ include "dynaring.name" . }}
            - --replicas={{ int .Values.replicas }}
            {{- /* After kubectl scale, there are more pods than the ConfigMap says. */}}
            {{- $name := include "dynaring.name" . }}
            {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
            {{- $noted := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-size") | dig "data" "replicas" 0 }}
            {{- if le (int $live) (max (int $noted) (int .Values.replicas)) }}
            # An upgrade that deletes no pod must be able to mend a cluster that is down.
            - --skip-unreachable
            {{- end }}
            - --yes
          env:
            - name: DYNARING_CURRENT_REPLICAS
              valueFrom:
                configMapKeyRef: {name: {{ include "dynaring.name" . }}-size, key: replicas, optional: true}
            {{- include "dynaring.operatorEnv" (dict "root" . "host" (include "dynaring.host" .)) | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 64Mi}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- with .Values.tls.clients.existingSecret }}
          volumeMounts:
            - {name: tls-clients, mountPath: /etc/dynaring/tls-clients, readOnly: true}
      volumes:
        - name: tls-clients
          secret:
            secretName: {{ quote . }}
            optional: true
            {{- if ne $.Values.tls.clients.authClients "yes" }}
            items:
              - {key: ca.crt, path: ca.crt}
            {{- end }}
      {{- end }}
