{{/* The proxy's values as JSON. Defaults are repeated here, because --reuse-values from an earlier chart has none. */}}
{{- define "apogee.proxyValues" -}}
{{- $defaults := dict
  "replicas" 2 "service" (dict "type" "LoadBalancer" "port" 8080 "externalTrafficPolicy" "Cluster" "annotations" dict)
  "antiAffinity" "preferred" "antiAffinityTopologyKey" "kubernetes.io/hostname" "disruptionBudget" true
  "nodeSelector" dict "tolerations" list "podAnnotations" dict "podLabels" dict "env" list "config" dict -}}
{{- $values := deepCopy (.Values.proxy | default dict) -}}
{{- range $key, $value := $defaults }}{{ if kindIs "invalid" (index $values $key) }}{{ $_ := set $values $key $value }}{{ end }}{{ end -}}
{{- $_ := merge $values.service $defaults.service -}}
{{- $resources := dict "requests" (dict "cpu" "250m" "memory" "512Mi") "limits" (dict "memory" "512Mi") -}}
{{- set $values "resources" ($values.resources | default $resources) | toJson -}}
{{- end -}}

{{/* The host:port that the proxies advertise. */}}
{{- define "apogee.proxyAddress" -}}
{{- $proxy := include "apogee.proxyValues" . | fromJson -}}
{{- $service := $proxy.service -}}
{{- $port := $service.port -}}
{{- if eq $service.type "NodePort" -}}
{{- $port = $service.nodePort -}}
{{- if not $port }}{{ fail "proxy.service.nodePort is required with NodePort, because the proxies advertise their port." }}{{ end -}}
{{- end -}}
{{- if and (not $proxy.address) (ne $service.type "ClusterIP") -}}
{{- fail (printf "proxy.address is required with %s: set it to the host or host:port at which clients reach the Service %s-proxy." $service.type (include "apogee.name" .)) -}}
{{- end -}}
{{- $address := $proxy.address | default (include "apogee.host" (list . "proxy")) -}}
{{- regexMatch ":[0-9]+$" $address | ternary $address (printf "%s:%d" $address (int $port)) -}}
{{- end -}}

{{/* The content of proxy.json. */}}
{{- define "apogee.proxyConf" -}}
{{- $keys := dict "bindAddress" "0.0.0.0" "grpcServerPort" 8080 "remotingListenPort" 8080 "consoleMode" "OFF" -}}
{{- $_ := set $keys "remotingAccessAddr" (include "apogee.proxyAddress" .) -}}
{{- $port := "Set proxy.service.port instead." -}}
{{- $access := "Use the accessControl values instead." -}}
{{- $managed := dict
  "remotingAccessAddr" "Set proxy.address instead." "remotingListenPort" $port "grpcServerPort" $port "listenPort" $port
  "authenticationEnabled" $access "authorizationEnabled" $access "initAuthenticationUser" $access
  "innerClientAuthenticationCredentials" $access "haSharedSecret" $access
  "namesrvAddr" "Remove it." "proxyMode" "Remove it." "httpHost" "Remove it." "httpPort" "Remove it." -}}
{{- range $key, $value := .Values.proxy.config -}}
{{- if hasKey $managed $key }}{{ fail (printf "proxy.config.%s is managed by the chart. %s" $key (get $managed $key)) }}{{ end -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ = set $keys $key $value }}{{ end -}}
{{- end -}}
{{- toJson $keys -}}
{{- end -}}
