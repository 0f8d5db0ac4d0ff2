{{/*
Refuses in `config` a secret, which anybody who may read the pod would see in its arguments, and a
flag that the chart sets itself. No message quotes a value.
*/}}
{{- define "dynaring.checkConfig" -}}
{{- $secretKeys := dict "requirepass" "password" "cluster-secret" "cluster-secret" "cluster-secret-also" "cluster-secret-also" -}}
{{- $valueOf := dict
  "^(n|first-nodes)$" "copies"
  "^cache$" "cacheMiB"
  "^compatible-with$" "compatibleWith"
  "^name$" "fullnameOverride"
  "^(join|advertise-host)$" "clusterDomain"
  "^site$" "site.name"
  "^data-dir$" "persistence"
  "^protected-mode$" "auth.enabled"
  "^http-auth$" "http.auth"
  "^(tls-)?cluster-addr$" "clusterView.enabled"
  "^(tls-)?sentinel-" "sentinel"
  "^tls-(addr|auth-clients|.*-file)$" "tls.clients"
  "^(tls-(cert|key|ca)|peer-tls-transition)$" "tls.peers"
  "^backup-" "backup"
  "^s3-" "backup.s3" -}}
{{- $ownFlags := include "dynaring.ownFlags" . | fromYamlArray -}}
{{- range $flag, $value := .Values.config -}}
  {{- with get $secretKeys $flag -}}
    {{- fail (printf "config.%s would show in the pod's arguments: put it in the key %s of a Secret, and name that in auth.existingSecret" $flag .) -}}
  {{- end -}}
  {{- if or (has $flag (list "rescue-password" "tls-key-file-pass"))
    (and (eq $flag "acl-user") (contains ">" (toString $value)))
    (and (eq $flag "redis-config") (regexMatch "(?i)requirepass|masterauth|-pass\\b" (toString $value))) -}}
    {{- fail (printf "config.%s would show a password in the pod's arguments: set DYNARING_%s from a Secret, in extraEnv" $flag (upper $flag | replace "-" "_")) -}}
  {{- end -}}
  {{- range $ownFlags -}}
    {{- if hasPrefix (printf "--%s=" $flag) (print . "=") -}}
      {{- $advice := "leave it out" -}}
      {{- range $pattern, $name := $valueOf -}}
        {{- if regexMatch $pattern $flag -}}
          {{- $advice = print "leave it out, and use the value " $name -}}
        {{- end -}}
      {{- end -}}
      {{- fail (printf "the chart sets config.%s itself: %s" $flag $advice) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
Refuses a site that could never join the others, or would found a second cluster beside them. After
--reuse-values from an older chart there is no value `site`.
*/}}
{{- define "dynaring.checkSite" -}}
{{- $site := .Values.site | default dict -}}
{{- if and (or $site.join $site.founder) (not $site.name) -}}
  {{- fail "set site.name: each site needs a name of its own" -}}
{{- else if and $site.join (not $site.founder) -}}
  {{- fail "set site.founder to the name of the first site's StatefulSet, or this site could found a second cluster. In the first site itself, set it to self" -}}
{{- else if and $site.founder (ne (toString $site.founder) "self") -}}
  {{- if eq $site.founder (include "dynaring.name" .) -}}
    {{- fail "site.founder is the name of this StatefulSet too, but the nodes of all sites need different names: choose another release name or fullnameOverride. In the first site itself, set it to self" -}}
  {{- else if not $site.join -}}
    {{- fail "set site.join to the headless Service of another site, as HOST:7379" -}}
  {{- else if not .Values.auth.existingSecret -}}
    {{- fail "all sites need the same cluster-secret: copy the first site's Secret, and name it in auth.existingSecret" -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
Refuses a memory limit below two thirds of what docs/operate/sizing.md plans for the cache: the
kernel would kill the node once the cache fills. Above that, the node's own warning is enough.
*/}}
{{- define "dynaring.checkMemory" -}}
{{- $limit := dig "limits" "memory" "" .Values.resources | default "" | toString -}}
{{- $bytes := include "dynaring.quantity" $limit | float64 -}}
{{- if $bytes -}}
  {{- $cache := int .Values.cacheMiB -}}
  {{- $need := min (add (div (mul 5 $cache) 4) 208) (add (div (mul 7 $cache) 4) 144) -}}
  {{- if lt (divf $bytes 1048576) (divf (mul 2 $need) 3) -}}
    {{- fail (printf "resources.limits.memory is %s, but with cacheMiB %d a node needs %dMi: raise the limit, or lower cacheMiB" $limit $cache $need) -}}
  {{- end -}}
{{- end -}}
{{- end }}
