{{- $flags := include "dynaring.flags" . | fromYamlArray }}
{{- /* Stand-ins for what the pods take from Secrets. */}}
{{- $env := list (dict "name" "POD_NAME" "value" (print (include "dynaring.name" .) "-0")) (dict "name" "DYNARING_CLUSTER_SECRET" "value" "stand-in") }}
{{- $hasFile := hasKey .Values.config "config" }}
{{- range .Values.extraEnv }}
{{- $hasFile = or $hasFile (eq .name "DYNARING_CONFIG") }}
{{- if and .value (not (contains "$(" (toString .value))) (not (has .name (list "POD_NAME" "DYNARING_CLUSTER_SECRET"))) }}
{{- $env = append $env . }}
{{- end }}
{{- end }}
{{- $args := concat (list "check" "--skip-missing-files") $flags }}
{{- /* The hook has neither a pod's configuration file nor all its variables. */}}
{{- if not (or $hasFile (contains "$(" (toJson .Values.config))) }}
# Refuses an upgrade to settings with which no pod would start.
{{ include "dynaring.hook" (dict "root" . "name" "check" "events" "pre-upgrade" "weight" -2 "retries" 0 "args" $args "env" $env "isOffline" true) }}
{{- end }}
---
{{- $events := empty .Values.skipPreflight | ternary "pre-upgrade,pre-rollback" "pre-rollback" }}
# Refuses to go to this revision if its release cannot open the data by then, or if its password has been
# revoked, which the pods would bring back. A rollback runs the hooks of the revision that it returns to.
{{ include "dynaring.hook" (dict "root" . "name" "release" "events" $events "weight" -2 "retries" 0 "args" (list "cluster" "preflight" "--release-only" "--skip-unreachable")) }}
