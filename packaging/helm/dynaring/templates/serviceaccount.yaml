{{- if dig "create" true .Values.serviceAccount -}}
# It has no rights in Kubernetes. It can carry the IAM role for backups in S3.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "dynaring.serviceAccountName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- else if .Values.serviceAccount.annotations -}}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true: annotate your own account yourself" -}}
{{- end }}
