{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "dynaring.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
spec:
  # However many nodes there are, any two may hold the majority of a key's copies.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "dynaring.selector" . | nindent 6 }}
{{- end }}
