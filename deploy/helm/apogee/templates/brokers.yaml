{{- $shape := include "apogee.shape" . | fromJson }}
{{- $external := .Values.external }}
{{- $hasSuccessor := gt (eq $shape.mode "raft" | ternary $shape.size $shape.sets | int) 1 }}
{{- $linger := and $hasSuccessor (gt (int .Values.clientRouteSeconds) 0) | ternary (add .Values.clientRouteSeconds 2) 0 }}
{{- /* On SIGUSR2 a broker transfers the leadership and leaves the routes, but it still serves and replicates. */}}
{{- $preStop := list "sh" "-c" (print "kill -USR2 1 && sleep " $linger) }}
{{- if and .Values.stopCheckSeconds (gt (int $shape.size) 1) }}
{{- /* These risks are allowed because the topology or the new settings can cause them, so waiting would not help. */}}
{{- $allowed := eq $shape.mode "raft" | ternary " --allow last-master" " --allow last-master,sync-replicas,standby-source,only-standby" }}
{{- $check := printf `sh /etc/apogee/admin cluster can-stop "$POD_NAME.$BROKERS_DOMAIN:10911" --wait %d%s` (int .Values.stopCheckSeconds) $allowed }}
{{- $preStop = list "sh" "-c" (empty $linger | ternary $check (print $check "; " (last $preStop))) }}
{{- /* The last check can wait for several request timeouts. */}}
{{- $linger = add $linger .Values.stopCheckSeconds 20 }}
{{- end }}
{{- range include "apogee.brokerSets" . | fromJsonArray }}
{{- $ports := dict "remoting" 10911 "grpc" 8081 }}
{{- $env := list (dict "name" "POD_NAME" "valueFrom" (dict "fieldRef" (dict "fieldPath" "metadata.name"))) }}
{{- $plain := dict "BROKERS_DOMAIN" (include "apogee.host" (list $ "brokers")) }}
{{- if .group }}
{{- $_ := set $ports "raft" 40911 }}
{{- if ($.Values.standby).peers }}{{ $_ = set $ports "replication" 10912 }}{{ end }}
{{- $_ = set $plain "RAFT_GROUP" .group }}
{{- $_ = set $ports "client" 10915 }}
{{- /* These keys are variables, because an earlier image would refuse to start with them in its file. */}}
{{- $_ = set $plain "ROCKETMQ_D_LEGER_CLIENT_PORT" 10915 }}
{{- $stable := include "apogee.stableAddresses" (list $ .) | fromJson }}
{{- with $stable.internal }}{{ $_ = set $plain "ROCKETMQ_D_LEGER_CLIENT_ADDRESS" . }}{{ end }}
{{- with $stable.external }}{{ $_ = set $plain "ROCKETMQ_D_LEGER_EXTERNAL_CLIENT_ADDRESS" . }}{{ end }}
{{- else }}
{{- $_ := set $ports "replication" 10912 }}
{{- $_ = set $plain "SLAVES" (sub $shape.size 1) }}
{{- $_ = set $plain "MASTER_ROLE" (eq $shape.mode "sync-replica" | ternary "SYNC_MASTER" "ASYNC_MASTER") }}
{{- end }}
{{- if $external.enabled }}
{{- if eq $external.type "NodePort" }}{{ $_ := set $plain "FIRST_NODE_PORT" .firstNodePort }}{{ end }}
{{- if $external.host }}
{{- $_ := set $plain "EXTERNAL_HOST" $external.host }}
{{- else }}
{{- $env = append $env (dict "name" "EXTERNAL_HOST" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.hostIP"))) }}
{{- end }}
{{- end }}
{{- range $name, $value := $plain }}{{ $env = append $env (dict "name" $name "value" (toString $value)) }}{{ end }}
{{- /* The members are not part of the checksum: running members follow a change without a restart. */}}
{{- $config := print (include "apogee.brokerConf" $) ($.Files.Get "files/start-broker.sh") }}
---
{{ include "apogee.servers" (dict
  "root" $ "component" "broker" "name" .name "service" "brokers" "pods" .pods "group" .
  "hasPeers" (or (eq $shape.mode "raft") (gt (int .pods) 1)) "preStop" $preStop "lingerSeconds" $linger "values" $.Values.broker
  "command" (list "sh" "/etc/apogee/start-broker") "env" $env "ports" $ports "config" $config) }}
{{- end }}
