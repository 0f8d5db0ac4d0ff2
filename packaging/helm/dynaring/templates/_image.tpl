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

{{/* The release of an image, as in 0.16.0. If the tag names none, the whole tag or digest stands for it. */}}
{{- define "dynaring.releaseOf" -}}
{{- $tag := splitList ":" . | last -}}
{{- regexFind "^[0-9]+[.][0-9]+[.][0-9]+" (trimPrefix "v" $tag) | default $tag -}}
{{- end }}
