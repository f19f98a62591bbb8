{{/* Refuses a value that restricts access, if other values would leave that access open. */}}
{{- define "apogee.checkRestrictions" -}}
{{- $v := .Values -}}
{{- $services := dict "grpc.service" $v.grpc.service -}}
{{- if $v.external.enabled }}{{ $_ := set $services "external" $v.external }}{{ end -}}
{{- if ($v.proxy).enabled }}{{ $_ := set $services "proxy.service" (include "apogee.proxyValues" . | fromJson).service }}{{ end -}}
{{- range $path, $service := $services -}}
{{- if and $service.loadBalancerSourceRanges (eq $service.type "NodePort") -}}
{{- fail (printf "%[1]s.loadBalancerSourceRanges cannot restrict node ports, which would be open to every address. Set %[1]s.type=LoadBalancer, or remove the ranges and restrict the ports with a firewall." $path) -}}
{{- end -}}
{{- end -}}

{{- range $section := list "broker" "nameserver" -}}
{{- $config := (get $v $section).config | default dict -}}
{{- $probes := "because the kubelet must reach the probes. Remove it, and restrict port 8082 with a network policy or console.enabled=false." -}}
{{- if and $config.httpHost (not (has $config.httpHost (list "0.0.0.0" "::"))) -}}
{{- fail (printf "%s.config.httpHost=%v cannot be applied, %s" $section $config.httpHost $probes) -}}
{{- end -}}
{{- if eq (toString $config.httpPort) "-1" -}}
{{- fail (printf "%s.config.httpPort=-1 cannot be applied, %s" $section $probes) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* One line for each other value that has no effect in its combination. Earlier charts accepted these, so they still render. */}}
{{- define "apogee.unusedValues" -}}
{{- $v := .Values -}}
{{- $stable := $v.stableAddress | default dict -}}
{{- if eq (toString $v.enabled) "false" }}
enabled=false has no effect, except as the condition of a parent chart.
{{- end }}
{{- if and $v.grpc.service.loadBalancerSourceRanges (eq $v.grpc.service.type "ClusterIP") }}
grpc.service.loadBalancerSourceRanges has no effect on a ClusterIP Service, which every pod can reach.
{{- end }}
{{- if and $v.stopCheckSeconds (eq (int (include "apogee.shape" . | fromJson).size) 1) }}
stopCheckSeconds has no effect on brokers without replicas.
{{- end }}
{{- if and $v.tls.mutual (eq $v.tls.mode "permissive") }}
tls.mutual has no effect on plaintext clients, which tls.mode=permissive accepts.
{{- end }}
{{- if and (eq $v.tls.mode "permissive") (not $v.tls.existingSecret) }}
tls.mode has no effect without tls.existingSecret.
{{- end }}
{{- if and (ne $v.mode "raft") (or $stable.enabled $stable.address $stable.external) }}
stableAddress has no effect without mode=raft.
{{- else if and (eq (toString $stable.enabled) "false") (or $stable.address $stable.external) }}
stableAddress.address and stableAddress.external have no effect with stableAddress.enabled=false.
{{- end }}
{{- if and (not $v.external.enabled) (or $v.external.host $v.external.loadBalancerSourceRanges (ne $v.external.type "NodePort")) }}
The values under external have no effect without external.enabled=true.
{{- end }}
{{- if and ($v.backup).existingClaim (not $v.backup.enabled) }}
backup.existingClaim has no effect without backup.enabled=true. No backups are taken.
{{- end }}
{{- if and ($v.backup).serviceAccountName (not $v.backup.enabled) }}
backup.serviceAccountName has no effect without backup.enabled=true. No backups are taken.
{{- end }}
{{- $remote := ($v.backup).remote | default dict }}
{{- if and $remote.path (not $v.backup.enabled) }}
backup.remote has no effect without backup.enabled=true. No backups are taken.
{{- else if and (not $remote.path) (or $remote.existingSecret $remote.temporaryVolume $remote.env $remote.checkSchedule) }}
The values under backup.remote have no effect without backup.remote.path. No backups are uploaded.
{{- else if and $remote.temporaryVolume $v.backup.existingClaim }}
backup.remote.temporaryVolume has no effect with backup.existingClaim.
{{- end }}
{{- $proxy := include "apogee.proxyValues" . | fromJson }}
{{- if and (not $proxy.enabled) (or $proxy.address $proxy.config $proxy.service.loadBalancerSourceRanges (ne $proxy.service.type "LoadBalancer")) }}
The values under proxy have no effect without proxy.enabled=true.
{{- else if and $proxy.service.loadBalancerSourceRanges (eq $proxy.service.type "ClusterIP") }}
proxy.service.loadBalancerSourceRanges has no effect on a ClusterIP Service, which every pod can reach.
{{- end }}
{{- if and $proxy.enabled (ne (toString ($v.broker.config).enableGrpcNamespace | eq "true") (toString $proxy.config.enableGrpcNamespace | eq "true")) }}
enableGrpcNamespace differs between broker.config and proxy.config, so gRPC clients see different topics at the two Services.
{{- end }}
{{- if and ($v.serviceAccount).annotations (not $v.serviceAccount.create) }}
serviceAccount.annotations has no effect without serviceAccount.create=true.
{{- end }}
{{- if and ($v.console).hosts (hasKey ($v.nameserver.config | default dict) "consoleHosts") }}
console.hosts has no effect, because nameserver.config.consoleHosts overrides it.
{{- end }}
{{- $console := (include "apogee.consoleKeys" . | fromJson).consoleMode }}
{{- range $section := list "broker" "nameserver" }}
{{- $server := get $v $section }}
{{- if not (has (toString ($server.config).httpPort) (list "<nil>" "8082")) }}
{{ $section }}.config.httpPort has no effect. The port is always 8082.
{{- end }}
{{- $mode := ($server.config).consoleMode }}
{{- $source := "config.consoleMode" }}
{{- range $server.env }}
{{- if eq .name "ROCKETMQ_CONSOLE_MODE" }}{{ $mode = .value }}{{ $source = "env ROCKETMQ_CONSOLE_MODE" }}{{ end }}
{{- end }}
{{- if and $console $mode (not (has (toString $mode | upper) (list "OFF" $console))) }}
{{ eq $console "OFF" | ternary "console.enabled=false" "console.readOnly=true" }} has no effect on {{ $section }} pods, because {{ $section }}.{{ $source }}={{ $mode }} overrides it.
{{- end }}
{{- end }}
{{- end -}}
