{{- if lt (int .Values.replicas) (int .Values.copies) }}
{{- fail (printf "replicas is %d, but the cluster keeps %d copies of each key: set replicas to %[2]d or more. For a smaller cluster, install a new one with fewer copies" (int .Values.replicas) (int .Values.copies)) }}
{{- end }}
{{- include "dynaring.checkVolumes" . }}
{{- include "dynaring.checkConfirmed" . }}
{{- $isPersistent := dig "enabled" true .Values.persistence -}}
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
      labels: {{- merge (include "dynaring.selector" . | fromYaml) .Values.podLabels (.Values.commonLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "dynaring.podSpec" . | nindent 6 }}
      serviceAccountName: {{ include "dynaring.serviceAccountName" . | quote }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      # The scheduler ignores both constraints below for a machine without a zone label. This spreads the pods all the same.
      {{- $sameHost := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "dynaring.selector" . | fromYaml)) }}
      {{- $affinity := deepCopy (.Values.affinity | default dict) }}
      {{- $preferred := "preferredDuringSchedulingIgnoredDuringExecution" }}
      {{- $terms := append (get ($affinity.podAntiAffinity | default dict) $preferred | default list) (dict "weight" 100 "podAffinityTerm" $sameHost) }}
      affinity: {{- mergeOverwrite $affinity (dict "podAntiAffinity" (dict $preferred $terms)) | toYaml | nindent 8 }}
      # By default, a machine whose taints keep the pods away would count as an empty one, and limit all others to one pod.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "dynaring.selector" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.hosts }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "dynaring.selector" . | nindent 14 }}
      {{- with .Values.initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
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
            {{- if dig "enabled" true .Values.auth }}
            - name: DYNARING_REQUIREPASS
              valueFrom:
                secretKeyRef: {name: {{ include "dynaring.secretName" . | quote }}, key: {{ include "dynaring.passwordKey" (list . "password") }}}
            {{- end }}
            {{- $secret := include "dynaring.clusterSecretName" . | quote }}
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
          {{- include "dynaring.probes" . | nindent 10 }}
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # The node serves on until the Service has stopped sending it new connections.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          {{- end }}
          resources: {{- include "dynaring.resources" . | nindent 12 }}
          securityContext: {{- include "dynaring.securityContext" .Values.securityContext | nindent 12 }}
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
        {{- with .Values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- if not $isPersistent }}
        - name: data
          emptyDir: {}
        {{- end }}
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
  {{- if $isPersistent }}
  {{- with .Values.persistentVolumeClaimRetentionPolicy }}
  {{- if .enabled }}
  persistentVolumeClaimRetentionPolicy: {{- omit . "enabled" | toYaml | nindent 4 }}
  {{- end }}
  {{- end }}
  volumeClaimTemplates:
    - {{- include "dynaring.claim" . | nindent 6 }}
  {{- end }}
