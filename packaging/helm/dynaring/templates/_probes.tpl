{{/* The probes of a node, with the times that the values change. */}}
{{- define "dynaring.probes" -}}
{{- $own := include "dynaring.ownProbes" . | fromYaml -}}
{{- $probes := dict -}}
{{- range $kind, $probe := $own -}}
  {{- $given := get $.Values $kind | default dict -}}
  {{- if dig "enabled" true $given -}}
    {{- $_ := set $probes $kind (mergeOverwrite $probe (omit $given "enabled")) -}}
  {{- else if eq $kind "readinessProbe" -}}
    {{- fail "without the readiness probe, a rolling restart would stop each pod before the last one has its data: leave it on" -}}
  {{- end -}}
{{- end -}}
{{- toYaml $probes -}}
{{- end }}

{{- define "dynaring.ownProbes" -}}
# Replaying the log after a crash takes as long as it takes: a restart would only begin it
# again. So the liveness probe is held off for up to a day.
startupProbe:
  httpGet: {path: /health, port: http}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 43200
# /health fails only with the disk, not while the node waits for peers or for its data.
livenessProbe:
  httpGet: {path: /health, port: http}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
# A new pod is ready when the other nodes reach it, and it has the writes that it has missed.
readinessProbe:
  httpGet: {path: "/ready?rollout", port: http}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 2
{{- end }}
