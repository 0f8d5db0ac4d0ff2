{{- $name := print (include "dynaring.name" .) "-size" -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace $name).data -}}
{{- if ne (int .copies) (int $.Values.copies) -}}
{{- fail (printf "the cluster was founded with copies=%s, which cannot be changed: back it up, and restore it into a new one" .copies) -}}
{{- end -}}
{{- end -}}
# The size of the cluster as last applied. The hook runs before this is updated, and so learns
# whether the number of replicas goes down.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dynaring.labels" . | nindent 4 }}
data:
  replicas: {{ int .Values.replicas | quote }}
  copies: {{ int .Values.copies | quote }}
