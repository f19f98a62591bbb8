{{/* A map as the lines of a properties file. toJson keeps a large number from getting an exponent. */}}
{{- define "apogee.properties" -}}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ $key }}={{ kindIs "string" $value | ternary (toString $value | replace "\\" "\\\\") (toJson $value) }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The keys of the console as JSON. An upgrade with --reuse-values from an earlier chart has no values for it. */}}
{{- define "apogee.consoleKeys" -}}
{{- $console := .Values.console | default dict -}}
{{- $keys := dict -}}
{{- if $console.readOnly }}{{ $_ := set $keys "consoleMode" "READ_ONLY" }}{{ end -}}
{{- if not (dig "enabled" true $console) }}{{ $_ := set $keys "consoleMode" "OFF" }}{{ end -}}
{{- with $console.hosts }}{{ $_ := set $keys "consoleHosts" (join "," .) }}{{ end -}}
{{- toJson $keys -}}
{{- end -}}

{{/* The keys that all brokers share. files/start-broker.sh adds those of each pod. */}}
{{- define "apogee.brokerConf" -}}
{{- $keys := dict "brokerClusterName" .Values.clusterName "bindAddress" "0.0.0.0" "grpcServerPort" 8081 -}}
{{- $_ := set $keys "haAllowedPeers" (include "apogee.host" (list . "brokers")) -}}
{{- if (.Values.witness).enabled -}}
{{- $_ = set $keys "dLegerWitnesses" "n2" -}}
{{- $_ = set $keys "haAllowedPeers" (print $keys.haAllowedPeers "," (include "apogee.host" (list . "witnesses"))) -}}
{{- end -}}
{{- with (.Values.standby).peers -}}
{{- if ($.Values.broker.config).haAllowedPeers }}{{ fail "broker.config.haAllowedPeers would replace standby.peers. Move its entries there." }}{{ end -}}
{{- $_ = set $keys "haAllowedPeers" (prepend . $keys.haAllowedPeers | join ",") -}}
{{- end -}}
{{- with (.Values.standby).of }}{{ include "apogee.checkStandby" $ }}{{ $_ = set $keys "standbyOf" . }}{{ end -}}
{{- if eq .Values.mode "raft" }}{{ $_ = set $keys "enableDLegerCommitLog" true }}{{ end -}}
{{- include "apogee.properties" (mergeOverwrite $keys (omit (include "apogee.consoleKeys" . | fromJson) "consoleHosts") .Values.broker.config) | trim -}}
{{- end -}}

{{- define "apogee.checkStandby" -}}
{{- $v := .Values -}}
{{- if not $v.standby.peers }}{{ fail "standby.of requires standby.peers, so that the other site can replicate from this one after a switch." }}{{ end -}}
{{- if and $v.accessControl.enabled (not $v.accessControl.existingSecret) -}}
{{- fail "standby.of requires accessControl.existingSecret, with a copy of the primary's Secret." -}}
{{- end -}}
{{- if ($v.witness).enabled }}{{ fail "standby.of cannot be used with witness.enabled, because a witness is not ready without a leader." }}{{ end -}}
{{- end -}}

{{- define "apogee.namesrvConf" -}}
{{- $keys := dict "bindAddress" "0.0.0.0" "kvConfigPath" "/home/rocketmq/store/kvConfig.json" -}}
{{- if .Values.external.enabled }}{{ $_ := set $keys "externalListenPort" 19876 }}{{ end -}}
{{- include "apogee.properties" (mergeOverwrite $keys (include "apogee.consoleKeys" . | fromJson) .Values.nameserver.config) | trim -}}
{{- end -}}
