{{/* The Secret with the passwords. */}}
{{- define "dynaring.secretName" -}}
{{ .Values.auth.existingSecret | default (include "dynaring.name" .) }}
{{- end }}

{{/* For a list of the chart and a value that names a key of that Secret: the key, in quotes. */}}
{{- define "dynaring.passwordKey" -}}
{{- $key := last . -}}
{{- eq $key "password" | ternary ((first .).Values.auth.existingSecretPasswordKey | default $key) $key | quote -}}
{{- end }}

{{/* The Secret with the cluster secret: auth.existingSecret, or the generated one, or the one that the pods have. */}}
{{- define "dynaring.clusterSecretName" -}}
{{- $name := include "dynaring.secretName" . -}}
{{- if .Values.auth.existingSecret -}}
  {{- $isRunning := include "dynaring.liveNodes" . | fromJson -}}
  {{- $name = include (empty $isRunning | ternary "dynaring.firstClusterSecretName" "dynaring.keptClusterSecretName") . -}}
{{- end -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- if and $secret (not (dig "data" "cluster-secret" "" $secret)) -}}
  {{- fail (printf "the Secret %s has no key cluster-secret: add it, with the value that the other nodes have, or a long random one for a new cluster" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/*
For new pods. The generated Secret serves unless auth.existingSecret is known to have the key: a parent chart or
External Secrets may create that later, with only a password. Sites must share their secret, so they wait for it.
So does Argo CD, which would generate another value with each sync.
*/}}
{{- define "dynaring.firstClusterSecretName" -}}
{{- $existing := .Values.auth.existingSecret -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $existing -}}
{{- $isFurtherSite := ne (include "dynaring.founder" .) (include "dynaring.name" .) -}}
{{- $isAwaited := and (not $secret) (or (.Values.site | default dict).name (not (include "dynaring.canLookUp" .))) -}}
{{- if or (dig "data" "cluster-secret" "" $secret) $isFurtherSite $isAwaited -}}
  {{- $existing -}}
{{- else -}}
  {{- include "dynaring.name" . -}}
{{- end -}}
{{- end }}

{{/*
For running pods, which keep their Secret: a pod that restarted with another value would be cut off. They move to
auth.existingSecret if that has their value, or if this upgrade names it anew, and it has a value of its own. If it
does not exist yet, it is taken to be like the Secret that it replaces. checkConfirmed guards each change of the value.
*/}}
{{- define "dynaring.keptClusterSecretName" -}}
{{- $existing := .Values.auth.existingSecret -}}
{{- $live := (include "dynaring.liveNodes" . | fromJson).secrets -}}
{{- $kept := $live.DYNARING_CLUSTER_SECRET.name -}}
{{- $keptValue := include "dynaring.secretValue" (list . $kept "cluster-secret") -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $existing -}}
{{- $value := dig "data" "cluster-secret" "" $secret -}}
{{- $isNamedAnew := ne $existing $live.DYNARING_PASS.name -}}
{{- $isAwaited := and (not $secret) (eq $kept $live.DYNARING_PASS.name) (ne $kept (include "dynaring.name" .)) -}}
{{- $isLost := and (not $keptValue) (or $value (ne $kept (include "dynaring.name" .))) -}}
{{- if or (and $value (or (eq $value $keptValue) $isNamedAnew)) $isAwaited $isLost -}}
  {{- $existing -}}
{{- else -}}
  {{- $kept -}}
{{- end -}}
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
