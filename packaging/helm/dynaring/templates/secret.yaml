{{- include "dynaring.checkAuth" . -}}
{{- $name := include "dynaring.name" . -}}
{{- if and (eq $name (include "dynaring.clusterSecretName" .)) (ne $name .Values.auth.existingSecret) -}}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict -}}
{{- $given := dict "password" (.Values.auth.password | default "" | b64enc) -}}
{{- if and $given.password $kept.password (ne $given.password $kept.password) -}}
{{- fail (printf "auth.password is not the password in the Secret %s, which cannot be changed: see \"Change the password\" in docs/operate/kubernetes.md" $name) -}}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
# Without access to Kubernetes, as under Argo CD, each rendering has new values. A pod that
# restarted with another cluster secret would be cut off, so Kubernetes is to refuse them.
immutable: true
data:
  {{- range list "password" "cluster-secret" }}
  {{ . }}: {{ get $kept . | default (get $given .) | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
