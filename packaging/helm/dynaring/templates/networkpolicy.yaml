{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "dynaring.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "dynaring.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Between nodes. The pods of other sites have no labels here, and are known by the cluster secret.
    - ports:
        - {port: 7379, protocol: TCP}
        - {port: 7379, protocol: UDP}
        - {port: 16379, protocol: TCP}
      {{- if not (.Values.site | default dict).name }}
      from:
        - podSelector:
            matchLabels: {{- include "dynaring.selector" . | nindent 14 }}
      {{- end }}
    # For clients, and for the hooks.
    - ports:
        {{- range include "dynaring.clientPorts" . | fromYamlArray }}
        {{- if .open }}
        - {port: {{ int .port }}, protocol: TCP}
        {{- end }}
        {{- end }}
        {{- range include "dynaring.replicaPorts" . | fromYamlArray }}
        - {port: {{ int .port }}, protocol: TCP}
        {{- end }}
        - {port: 8379, protocol: TCP}
      {{- if not (dig "allowExternal" true $policy) }}
      from:
        - podSelector:
            matchLabels: {{- include "dynaring.releaseLabels" . | nindent 14 }}
        - podSelector:
            matchLabels:
              {{ include "dynaring.name" . }}-client: "true"
      {{- end }}
    {{- if .Values.monitoring.serviceMonitor.enabled }}
    # For Prometheus, in whichever namespace it runs.
    - ports:
        - {port: 8379, protocol: TCP}
      from:
        - namespaceSelector: {}
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- else if or (not (dig "allowExternal" true $policy)) $policy.extraIngress }}
{{- fail "networkPolicy has rules, but they would shut nobody out: set networkPolicy.enabled=true" }}
{{- end }}
