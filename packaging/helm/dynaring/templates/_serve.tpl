{{/*
The flags of `dynaring serve`, as a YAML list. None depends on `replicas`: scaling restarts no pod,
and the first nodes stay the same for good. In a further site they are still those of the first site,
so that it never founds a cluster of its own.
*/}}
{{- define "dynaring.flags" -}}
{{- include "dynaring.checkConfig" . }}
{{- include "dynaring.checkSite" . }}
{{- include "dynaring.ownFlags" . }}
{{- range $flag, $values := .Values.config }}
{{- range kindIs "slice" $values | ternary $values (list $values) }}
{{- /* toJson, because a template prints the number 1000000 as 1e+06. */}}
- {{ printf "--%s=%s" $flag (kindIs "string" . | ternary . (toJson .)) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The flags that follow from other values than `config`. */}}
{{- define "dynaring.ownFlags" -}}
{{- $site := .Values.site | default dict -}}
{{- $firstNodes := list -}}
{{- range until (int .Values.copies) -}}
{{- $firstNodes = append $firstNodes (printf "%s-%d" (include "dynaring.founder" $) .) -}}
{{- end -}}
- --name=$(POD_NAME)
- --advertise-host=$(POD_NAME).{{ $site.podDomain | default (include "dynaring.podDomain" .) }}
- --join={{ include "dynaring.podDomain" . }}:7379{{ range $site.join }},{{ . }}{{ end }}
- --first-nodes={{ join "," $firstNodes }}
{{- with $site.name }}
- --site={{ . }}
{{- end }}
- --n={{ int .Values.copies }}
- --data-dir=/var/lib/dynaring/data
- --cache={{ int .Values.cacheMiB }}MiB
{{- with .Values.compatibleWith }}
- --compatible-with={{ . }}
{{- end }}
- --gossip-addr=0.0.0.0:7379
- --http-addr=0.0.0.0:8379
- --peer-addr=0.0.0.0:16379
{{- range include "dynaring.clientPorts" . | fromYamlArray }}
- --{{ .flag }}={{ .open | ternary (print "0.0.0.0:" (int .port)) "off" }}
{{- if and .open (hasSuffix "cluster" .name) $.Values.clusterView.replicaPorts }}
- --{{ .name }}-replica-addr=0.0.0.0:{{ add (int .port) 10000 }},0.0.0.0:{{ add (int .port) 11000 }}
{{- end }}
{{- end }}
{{- if .Values.sentinel.enabled }}
- {{ print "--sentinel-name=" .Values.sentinel.masterName | quote }}
{{- end }}
{{- if not (dig "enabled" true .Values.auth) }}
- --protected-mode=no
{{- end }}
{{- if .Values.http.auth }}
- --http-auth
{{- end }}
{{- include "dynaring.tlsFlags" .Values.tls }}
{{- include "dynaring.backupFlags" .Values.backup }}
{{- end }}

{{- define "dynaring.tlsFlags" -}}
{{- if .clients.existingSecret }}
- --tls-cert-file=/etc/dynaring/tls-clients/tls.crt
- --tls-key-file=/etc/dynaring/tls-clients/tls.key
- --tls-auth-clients={{ .clients.authClients }}
{{- if ne .clients.authClients "no" }}
- --tls-ca-cert-file=/etc/dynaring/tls-clients/ca.crt
{{- end }}
{{- end }}
{{- if .peers.existingSecret }}
- --tls-cert=/etc/dynaring/tls-peers/tls.crt
- --tls-key=/etc/dynaring/tls-peers/tls.key
- --tls-ca=/etc/dynaring/tls-peers/ca.crt
{{- if .peers.transition }}
- --peer-tls-transition
{{- end }}
{{- end }}
{{- end }}

{{- define "dynaring.backupFlags" -}}
{{- if and .s3.url .existingClaim }}
{{- fail "backups go to one place: set backup.s3.url or backup.existingClaim, not both" }}
{{- end }}
{{- if or .s3.url .existingClaim }}
- {{ print "--backup-to=" (.s3.url | default "/backups") | quote }}
- {{ print "--backup-schedule=" .schedule | quote }}
- --backup-keep={{ int .keep }}
{{- end }}
{{- if .s3.url }}
{{- with .s3.endpoint }}
- {{ print "--s3-endpoint=" . | quote }}
{{- end }}
{{- with .s3.region }}
- {{ print "--s3-region=" . | quote }}
{{- end }}
{{- if not .s3.existingSecret }}
- --s3-instance-role
{{- end }}
{{- end }}
{{- end }}

{{/*
The resources of a node. It needs 1.25 times its cache plus 208 MiB, up to its cache again for replies
that clients have not read, and some memory for each connection.
*/}}
{{- define "dynaring.resources" -}}
{{- $resources := deepCopy .Values.resources -}}
{{- if not (or (dig "requests" "memory" "" $resources) (dig "limits" "memory" "" $resources)) -}}
{{- $memory := printf "%dMi" (add (mul 3 .Values.cacheMiB) 256) -}}
{{- $resources = merge $resources (dict "requests" (dict "memory" $memory) "limits" (dict "memory" $memory)) -}}
{{- end -}}
{{- /* Kubernetes refuses a request above the limit, and the request may be only our default. */ -}}
{{- $cpuLimit := dig "limits" "cpu" "" $resources -}}
{{- if and $cpuLimit (eq (dig "requests" "cpu" "" $resources | toString) "250m") (lt (include "dynaring.quantity" $cpuLimit | float64) 0.25) -}}
{{- $_ := set $resources.requests "cpu" $cpuLimit -}}
{{- end -}}
{{- include "dynaring.checkMemory" . -}}
{{- toYaml $resources -}}
{{- end }}
