{{- $name := include "dynaring.name" . }}
{{- $labels := merge (include "dynaring.labels" . | fromYaml) .Values.monitoring.labels }}
{{- $monitor := .Values.monitoring.serviceMonitor }}
{{- if $monitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/instance
  selector:
    matchLabels:
      {{- include "dynaring.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ $monitor.interval }}
      # A pod keeps its name, but not its address.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      {{- if .Values.http.auth }}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: user}
        password: {name: {{ include "dynaring.secretName" . | quote }}, key: {{ include "dynaring.passwordKey" (list . $monitor.passwordKey) }}}
      {{- with .Values.tls.clients.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "dynaring.host" $ }}
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        {{- if eq $.Values.tls.clients.authClients "yes" }}
        cert:
          secret: {name: {{ quote . }}, key: tls.crt}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
---
# A ServiceMonitor takes even the name of the user from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
data:
  user: {{ b64enc $monitor.user | quote }}
      {{- end }}
{{- end }}
{{- with .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups: {{- required "monitoring.alerts must be the text of a file of rules: give it with --set-file" (fromYaml .).groups | toYaml | nindent 4 }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "dynaring.labels" $ | nindent 4 }}
    grafana_dashboard: "1"
data:
  {{- if not (fromJson .).panels }}
  {{- fail "monitoring.dashboard must be the text of a dashboard: give it with --set-file" }}
  {{- end }}
  dynaring.json: {{ toJson . }}
{{- end }}
