{{- if not .Values.auth.existingSecret -}}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "dynaring.name" .)).data | default dict -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "dynaring.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
# Without access to Kubernetes, as under Argo CD, each rendering has new values. A pod that
# restarted with another cluster secret would be cut off, so Kubernetes is to refuse them.
immutable: true
data:
  {{- range list "password" "cluster-secret" }}
  {{ . }}: {{ get $kept . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
