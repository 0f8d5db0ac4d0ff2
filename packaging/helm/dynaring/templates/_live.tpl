{{/* What Kubernetes has now. All of it is empty before the installation, and under Argo CD. */}}

{{/*
Not empty if `lookup` can ask Kubernetes, so that an object which it does not find is really missing. Argo CD and
`helm template` render without a cluster. Helm then claims every API version that it knows, also this one, which
Kubernetes has not served since 1.16.
*/}}
{{- define "dynaring.canLookUp" -}}
{{- if not (.Capabilities.APIVersions.Has "apps/v1beta1") }}yes{{ end -}}
{{- end }}

{{/* The StatefulSet, in JSON. */}}
{{- define "dynaring.live" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "dynaring.name" .) | toJson }}
{{- end }}

{{/* The replicas of the last upgrade or rollback that was applied, even if it then timed out. */}}
{{- define "dynaring.notedReplicas" -}}
{{ lookup "v1" "ConfigMap" .Release.Namespace (print (include "dynaring.name" .) "-size") | dig "data" "replicas" 0 }}
{{- end }}

{{/*
How the nodes run, in JSON: their `image`, their `flags` and the `secrets` of their variables by name, and a `version`
that changes with each change of the StatefulSet. While that is deleted to grow the volumes, the first pod stands in.
*/}}
{{- define "dynaring.liveNodes" -}}
{{- $owner := include "dynaring.live" . | fromJson | default (lookup "v1" "Pod" .Release.Namespace (print (include "dynaring.name" .) "-0")) -}}
{{- $nodes := dict -}}
{{- range dig "spec" "template" $owner $owner | dig "spec" "containers" list -}}
  {{- if eq .name "dynaring" -}}
    {{- $secrets := dict -}}
    {{- /* The chart's own variables come first, and count here even if extraEnv repeats one. */ -}}
    {{- range reverse .env -}}
      {{- $_ := set $secrets .name (dig "valueFrom" "secretKeyRef" dict .) -}}
    {{- end -}}
    {{- $version := print $owner.metadata.uid "/" $owner.metadata.generation -}}
    {{- $nodes = dict "image" .image "flags" (include "dynaring.flagsByName" .args | fromJson) "secrets" $secrets "version" $version -}}
  {{- end -}}
{{- end -}}
{{- toJson $nodes -}}
{{- end }}

{{/* For a list of arguments: the value of each by its name, in JSON. */}}
{{- define "dynaring.flagsByName" -}}
{{- $flags := dict -}}
{{- range . -}}
  {{- $parts := splitn "=" 2 . -}}
  {{- $_ := set $flags $parts._0 ($parts._1 | default "") -}}
{{- end -}}
{{- toJson $flags -}}
{{- end }}

{{/* For a list of the chart, the name of a Secret and a key: the value, in base64. */}}
{{- define "dynaring.secretValue" -}}
{{- $root := first . -}}
{{- $key := last . -}}
{{- with index . 1 -}}
{{ lookup "v1" "Secret" $root.Release.Namespace . | dig "data" $key "" }}
{{- end -}}
{{- end }}
