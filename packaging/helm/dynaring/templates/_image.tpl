{{/* The image. A repository that names its own registry keeps it: earlier charts had no other way to name one. */}}
{{- define "dynaring.image" -}}
{{- $image := .Values.image -}}
{{- $registry := (.Values.global | default dict).imageRegistry | default $image.registry -}}
{{- if and $registry (not (include "dynaring.namesRegistry" .)) -}}
{{ trimSuffix "/" $registry }}/
{{- else if $image.registry -}}
{{- fail "image.repository names a registry, and so does image.registry: leave one out" -}}
{{- end -}}
{{ $image.repository }}{{ with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default .Chart.AppVersion }}{{ end }}
{{- end }}

{{- define "dynaring.namesRegistry" -}}
{{- regexFind "^([^/]*[.:][^/]*|localhost)/" .Values.image.repository -}}
{{- end }}

{{/* The release in an image's tag, as in 0.13.0; empty if the tag has none. */}}
{{- define "dynaring.releaseOf" -}}
{{- regexFind "^v?[0-9]+[.][0-9]+[.][0-9]+" . -}}
{{- end }}

{{/* Not empty if the image is known to have `dynaring check` and `preflight --release-only`. */}}
{{- define "dynaring.hasChecks" -}}
{{- with include "dynaring.releaseOf" (.Values.image.tag | default .Chart.AppVersion) -}}
{{- if semverCompare ">=0.14.0" . }}yes{{ end -}}
{{- end -}}
{{- end }}

{{/* Refuses to go back to an image that cannot open the data. From 0.14.0 on, a hook asks the program itself. */}}
{{- define "dynaring.checkDowngrade" -}}
{{- range include "dynaring.live" . | fromJson | dig "spec" "template" "spec" "containers" list -}}
  {{- $from := include "dynaring.releaseOf" (.image | splitList ":" | last) | default "0.0.0" -}}
  {{- $to := include "dynaring.releaseOf" $.Values.image.tag | default $.Chart.AppVersion -}}
  {{- if and (eq .name "dynaring") (semverCompare ">=0.14.0" $from) (semverCompare "<0.13.0" $to) -}}
    {{- fail (printf "%s cannot take the place of %s: to go back that far, restore a backup into a new cluster" $to $from) -}}
  {{- end -}}
{{- end -}}
{{- end }}
