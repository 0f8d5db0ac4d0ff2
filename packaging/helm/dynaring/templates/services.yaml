# For clients: it leads to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "dynaring.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  {{- if ne $.Values.service.type "LoadBalancer" }}
  {{- fail "service.loadBalancerSourceRanges shuts nobody out unless service.type is LoadBalancer" }}
  {{- end }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "dynaring.selector" . | nindent 4 }}
  ports:
    {{- range include "dynaring.clientPorts" . | fromYamlArray }}
    {{- if .open }}
    - {name: {{ .name }}, port: {{ int .port }}, targetPort: {{ .name }}}
    {{- end }}
    {{- end }}
---
# Gives each pod its DNS name. Nodes must find each other to become ready, and Prometheus must see
# those that are not.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "dynaring.name" . }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "dynaring.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "dynaring.selector" . | nindent 4 }}
  ports:
    {{- range include "dynaring.clientPorts" . | fromYamlArray }}
    {{- if .open }}
    - {name: {{ .name }}, port: {{ int .port }}, targetPort: {{ .name }}}
    {{- end }}
    {{- end }}
    {{- range include "dynaring.replicaPorts" . | fromYamlArray }}
    - {name: {{ .name }}, port: {{ int .port }}, targetPort: {{ .name }}}
    {{- end }}
    - {name: http, port: 8379, targetPort: http}
    - {name: peer, port: 16379, targetPort: peer}
    - {name: gossip, port: 7379, targetPort: gossip}
