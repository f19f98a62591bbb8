{{- if (.Values.proxy).enabled }}
{{- $proxy := include "apogee.proxyValues" . | fromJson }}
{{- $service := $proxy.service }}
{{- $name := include "apogee.name" . }}
{{- $selector := include "apogee.selector" (list . "proxy") | fromYaml | merge (dict "apogee/installation" $name) }}
{{- /* A stopping proxy keeps its port open until every node has removed it from the Service. */}}
{{- include "apogee.servers" (dict
  "root" . "component" "proxy" "name" (print $name "-proxy") "pods" (int $proxy.replicas) "hasPeers" false "values" $proxy
  "preStop" (list "sleep" "5") "lingerSeconds" 5
  "command" (list "apogee" "proxy" "--proxy-config-path=/etc/apogee/proxy.json") "env" (list)
  "ports" (dict "client" 8080) "config" (include "apogee.proxyConf" .)) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "apogee.metadata" (list . "proxy" (print $name "-proxy")) | nindent 2 }}
  annotations: {{ toJson ($service.annotations | default dict) }}
spec:
  {{- include "apogee.serviceType" $service | nindent 2 }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  selector: {{- toYaml $selector | nindent 4 }}
  ports:
    - name: client
      port: {{ int $service.port }}
      targetPort: client
      appProtocol: tcp
      {{- with $service.nodePort }}
      nodePort: {{ int . }}
      {{- end }}
{{- if .Values.monitoring.serviceMonitor.enabled }}
---
# The metrics have their own Service, so that the load balancer does not expose them.
apiVersion: v1
kind: Service
metadata:
  {{- include "apogee.metadata" (list . "proxy" (print $name "-proxies")) | nindent 2 }}
    apogee/metrics: "true"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- toYaml $selector | nindent 4 }}
  ports:
    - { name: http, port: 8082, targetPort: http }
{{- end }}
{{- end }}
