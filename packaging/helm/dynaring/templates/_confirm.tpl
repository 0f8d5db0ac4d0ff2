{{/*
Refuses an upgrade with grave changes until the value `confirm` has their code.

The chart cannot tell whether the operator means a value. Helm resets those that an upgrade does not repeat, and
--reuse-values forgets an upgrade that has timed out, although Kubernetes has applied it. So the values are compared
with what runs. The code covers the changes and the StatefulSet's version: one that stays in the values confirms nothing later.
*/}}
{{- define "dynaring.checkConfirmed" -}}
{{- $live := include "dynaring.liveNodes" . | fromJson -}}
{{- if $live -}}
  {{- $upgrade := dict "root" . "live" $live "flags" (include "dynaring.flags" . | fromYamlArray | include "dynaring.flagsByName" | fromJson) -}}
  {{- $changes := "" -}}
  {{- range list "dynaring.fewerReplicas" "dynaring.otherRelease" "dynaring.droppedSafeguards" "dynaring.otherSecrets" -}}
    {{- $changes = print $changes (include . $upgrade) -}}
  {{- end -}}
  {{- $code := print $live.version $changes | sha256sum | trunc 8 | print "yes-" -}}
  {{- if and $changes (ne $code (toString .Values.confirm)) -}}
    {{- /* In a subchart, the values stand below its name. */ -}}
    {{- $value := regexReplaceAll "^[^.]*[.]" (.Template.BasePath | replace "/charts/" "." | replace "/templates" ".confirm") "" -}}
    {{- fail (printf "nothing was changed, because this upgrade would%s\nIf you mean that, repeat it with --set %s=%s. Otherwise correct the values." $changes $value $code) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Each of the following gives a line for each change. .root is the chart, .live what runs, and .flags are the new ones. */}}

{{- define "dynaring.fewerReplicas" -}}
{{- $now := max (include "dynaring.live" .root | fromJson | dig "spec" "replicas" 0) (include "dynaring.notedReplicas" .root) -}}
{{- if lt (int .root.Values.replicas) $now }}
- scale down from {{ $now }} to {{ int .root.Values.replicas }} replicas (replicas)
{{- end -}}
{{- end }}

{{/* An upgrade that begins to hold the running release is meant, and can be taken back. */}}
{{- define "dynaring.otherRelease" -}}
{{- $from := include "dynaring.releaseOf" .live.image -}}
{{- $to := include "dynaring.image" .root | include "dynaring.releaseOf" -}}
{{- $hold := get .flags "--compatible-with" -}}
{{- $beginsHold := and $hold (not (hasKey .live.flags "--compatible-with")) (hasPrefix (print $hold ".") (print $from ".")) -}}
{{- if and (ne $from $to) (not $beginsHold) }}
- change the release from {{ $from }} to {{ $to }} (image.tag, or else the chart's version)
{{- end -}}
{{- end }}

{{- define "dynaring.droppedSafeguards" -}}
{{- $hold := get .live.flags "--compatible-with" -}}
{{- if and $hold (ne $hold (get .flags "--compatible-with")) }}
- finish the upgrade from {{ $hold }}, which is held, and end the way back (compatibleWith)
{{- end -}}
{{- range $flag, $safeguard := dict
  "--tls-cert-file" "TLS for clients (tls.clients)"
  "--tls-cert" "TLS between nodes (tls.peers)"
  "--http-auth" "the login for metrics (http.auth)"
  "--backup-to" "scheduled backups (backup)" -}}
{{- if and (hasKey $.live.flags $flag) (not (hasKey $.flags $flag)) }}
- turn off {{ $safeguard }}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "dynaring.otherSecrets" -}}
{{- $root := .root -}}
{{- with .live.secrets.DYNARING_REQUIREPASS -}}
{{- $to := dict "name" (include "dynaring.secretName" $root) "key" (include "dynaring.passwordKey" (list $root "password") | trimAll "\"") -}}
{{- if not (dig "enabled" true $root.Values.auth) }}
- turn off the password (auth.enabled)
{{- else if not (include "dynaring.keepsSecret" (list $root . $to)) }}
- replace the password of the Secret {{ .name }} with that of {{ $to.name }} (auth.existingSecret)
{{- end -}}
{{- end -}}
{{- with .live.secrets.DYNARING_CLUSTER_SECRET -}}
{{- $to := dict "name" (include "dynaring.clusterSecretName" $root) "key" .key -}}
{{- if not (include "dynaring.keepsSecret" (list $root . $to)) }}
- replace the cluster secret of the Secret {{ .name }} with that of {{ $to.name }}, which cuts each restarted pod off unless both accept the other (auth.existingSecret)
{{- end -}}
{{- end -}}
{{- end }}

{{/*
For a list of the chart and two references to a key of a Secret: not empty if the second gives the value of the first.
A generated Secret that was deleted would come back under its name, but with new values.
*/}}
{{- define "dynaring.keepsSecret" -}}
{{- $root := first . -}}
{{- $from := index . 1 -}}
{{- $to := last . -}}
{{- $old := include "dynaring.secretValue" (list $root $from.name $from.key) -}}
{{- $new := include "dynaring.secretValue" (list $root $to.name $to.key) -}}
{{- $isSameKey := and (eq $from.name $to.name) (eq $to.name $root.Values.auth.existingSecret) (eq $from.key $to.key) -}}
{{- if or $isSameKey (and $old (eq $old $new)) }}yes{{ end -}}
{{- end }}
