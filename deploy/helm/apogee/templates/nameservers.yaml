{{- $ports := dict "remoting" 9876 }}
{{- if .Values.external.enabled }}{{ $_ := set $ports "external" 19876 }}{{ end }}
{{- /* The NameServer writes keys that change at runtime into its file, so it gets a copy. */}}
{{- $start := "cat /etc/apogee/namesrv.conf >/tmp/namesrv.conf && exec apogee namesrv -c /tmp/namesrv.conf \"$@\"" }}
{{- $hasPeers := gt (int .Values.nameserver.replicas) 1 }}
{{- /* A stopping NameServer keeps its port open until every node has removed it from the Service. */}}
{{- $linger := ternary 5 0 $hasPeers }}
{{- include "apogee.servers" (dict
  "root" . "component" "namesrv" "name" (print (include "apogee.name" .) "-namesrv") "service" "nameservers"
  "pods" .Values.nameserver.replicas "hasPeers" $hasPeers "values" .Values.nameserver
  "preStop" (list "sleep" (toString $linger)) "lingerSeconds" $linger
  "command" (list "sh" "-c" $start "start-namesrv") "env" (list)
  "ports" $ports "config" (include "apogee.namesrvConf" .)) }}
