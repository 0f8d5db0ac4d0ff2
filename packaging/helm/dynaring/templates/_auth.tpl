{{/* The Secret with the passwords. */}}
{{- define "dynaring.secretName" -}}
{{ .Values.auth.existingSecret | default (include "dynaring.name" .) }}
{{- end }}

{{/* For a list of the chart and a value that names a key of that Secret: the key, in quotes. */}}
{{- define "dynaring.passwordKey" -}}
{{- $key := last . -}}
{{- eq $key "password" | ternary ((first .).Values.auth.existingSecretPasswordKey | default $key) $key | quote -}}
{{- end }}

{{/*
The Secret with the cluster secret. That is the generated one if auth.existingSecret has only a password.
A running cluster must not get a new one that way: each restarted pod would be cut off.
*/}}
{{- define "dynaring.clusterSecretName" -}}
{{- $name := include "dynaring.secretName" . -}}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- if and .Values.auth.existingSecret $existing (not (dig "data" "cluster-secret" "" $existing)) -}}
  {{- $generated := include "dynaring.name" . -}}
  {{- $isNew := and .Release.IsInstall (eq (include "dynaring.founder" .) $generated) -}}
  {{- if or (eq $name $generated) (not (or $isNew (lookup "v1" "Secret" .Release.Namespace $generated))) -}}
    {{- fail (printf "the Secret %s has no key cluster-secret: add it, with the value that the other nodes have, or a long random one for a new cluster" $name) -}}
  {{- end -}}
  {{- $name = $generated -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "dynaring.checkAuth" -}}
{{- $auth := .Values.auth -}}
{{- $tls := .Values.tls.clients -}}
{{- $needsCertificate := and $tls.existingSecret (eq $tls.authClients "yes") (not $tls.keepPlainPorts) -}}
{{- if and $auth.password $auth.existingSecret -}}
  {{- fail "auth.password and auth.existingSecret both give the password: set one of them to \"\"" -}}
{{- else if and $auth.existingSecretPasswordKey (not $auth.existingSecret) -}}
  {{- fail "auth.existingSecretPasswordKey needs auth.existingSecret" -}}
{{- else if dig "enabled" true $auth -}}
{{- else if or $auth.password $auth.existingSecretPasswordKey -}}
  {{- fail "a password is given, but auth.enabled is false, so no client would be asked for it: change one of them" -}}
{{- else if and (ne .Values.service.type "ClusterIP") (not $needsCertificate) -}}
  {{- fail (printf "with auth.enabled=false, a Service of type %s would open all data to other networks: keep the password, or demand certificates with tls.clients.authClients=yes" .Values.service.type) -}}
{{- end -}}
{{- end }}
