{{- if lt (int .Values.replicas) (int .Values.copies) }}
{{- fail (printf "replicas is %d, but the cluster keeps %d copies of each key: set replicas to %[2]d or more. For a smaller cluster, install a new one with fewer copies" (int .Values.replicas) (int .Values.copies)) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "dynaring.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "dynaring.name" . }}-headless
  replicas: {{ int .Values.replicas }}
  # A node is ready only with a quorum, so no pod may wait for another to be ready before it starts.
  # A rolling restart waits for each pod that it has replaced, but not for others: see preflight.yaml.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "dynaring.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "dynaring.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "dynaring.podSpec" . | nindent 6 }}
      serviceAccountName: {{ include "dynaring.name" . }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels: {{- include "dynaring.selector" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.hosts }}
          labelSelector:
            matchLabels: {{- include "dynaring.selector" . | nindent 14 }}
      containers:
        - name: dynaring
          image: {{ include "dynaring.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- include "dynaring.flags" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with .Values.zoneFieldPath }}
            - name: DYNARING_ZONE
              valueFrom:
                fieldRef: {fieldPath: {{ quote . }}}
            {{- end }}
            {{- $secret := include "dynaring.secretName" . | quote }}
            - name: DYNARING_REQUIREPASS
              valueFrom:
                secretKeyRef: {name: {{ $secret }}, key: password}
            - name: DYNARING_CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: {{ $secret }}, key: cluster-secret}
            - name: DYNARING_CLUSTER_SECRET_ALSO
              valueFrom:
                secretKeyRef: {name: {{ $secret }}, key: cluster-secret-also, optional: true}
            # For `kubectl exec POD -- dynaring cluster status`.
            {{- include "dynaring.operatorEnv" (dict "root" . "host" "127.0.0.1") | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.backup.s3.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            {{- range include "dynaring.clientPorts" . | fromYamlArray }}
            {{- if .open }}
            - {name: {{ .name }}, containerPort: {{ int .port }}}
            {{- end }}
            {{- end }}
            {{- range include "dynaring.replicaPorts" . | fromYamlArray }}
            - {name: {{ .name }}, containerPort: {{ int .port }}}
            {{- end }}
            - {name: http, containerPort: 8379}
            - {name: peer, containerPort: 16379}
            - {name: gossip, containerPort: 7379}
          # Replaying the log after a crash takes as long as it takes: a restart would only begin it
          # again. So the liveness probe is held off for up to a day.
          startupProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200
          # /health fails only with the disk, not while the node waits for peers or for its data.
          livenessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A new pod is ready when the other nodes reach it, and it has the writes that it has missed.
          readinessProbe:
            httpGet: {path: "/ready?rollout", port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # The node serves on until the Service has stopped sending it new connections.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          {{- end }}
          resources: {{- include "dynaring.resources" . | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/dynaring}
            - {name: tmp, mountPath: /tmp}
            {{- range $kind, $tls := .Values.tls }}
            {{- if $tls.existingSecret }}
            - {name: tls-{{ $kind }}, mountPath: /etc/dynaring/tls-{{ $kind }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # `dynaring restore` spools large keys there.
        - name: tmp
          emptyDir: {}
        {{- range $kind, $tls := .Values.tls }}
        {{- with $tls.existingSecret }}
        - name: tls-{{ $kind }}
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # Kubernetes retains the claims, also of pods that are scaled away.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
