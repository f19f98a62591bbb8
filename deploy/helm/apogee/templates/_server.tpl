{{/*
A StatefulSet of servers, with its disruption budget. Takes a dict with root, component, name, service, pods, hasPeers,
preStop (a command), lingerSeconds (its longest duration; 0 omits it), values (those of the broker or of the NameServer),
command (a list), env (a list), ports (a dict), and config (the text whose change restarts the pods). Optional: group (an
item of apogee.brokerSets). Values without storage, such as the proxy's, make a Deployment, which needs no service.
*/}}
{{- define "apogee.servers" -}}
{{- $root := .root -}}
{{- $storage := .values.storage -}}
{{- $owner := empty $storage | ternary (dict "apogee/installation" (include "apogee.name" $root)) (dict "apogee/statefulset" .name) -}}
{{- $selector := include "apogee.selector" (list $root .component) | fromYaml | merge $owner -}}
{{- $peers := dict "matchLabels" $selector -}}
{{- if (.group).witness -}}
{{- $sets := dict "key" "apogee/statefulset" "operator" "In" "values" (list .group.name .group.witness) -}}
{{- $peers = dict "matchExpressions" (list $sets) -}}
{{- end -}}
{{- $leaders := dict -}}
{{- if and (.group).group .values.spreadLeaders -}}
{{- $leaders = dict "matchLabels" (set (include "apogee.selector" (list $root .component) | fromYaml) "apps.kubernetes.io/pod-index" "0") -}}
{{- end -}}
{{- $labels := include "apogee.labels" (list $root .component) | fromYaml -}}
apiVersion: apps/v1
kind: {{ empty $storage | ternary "Deployment" "StatefulSet" }}
metadata: {{- include "apogee.metadata" (list $root .component .name) | nindent 2 }}
spec:
  replicas: {{ .pods }}
  {{- if $storage }}
  serviceName: {{ include "apogee.name" $root }}-{{ .service }}
  # No member of a new Raft group is ready before all of them run.
  podManagementPolicy: Parallel
  {{- else }}
  # With required anti-affinity, a new pod may need the node of an old one.
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: {{ gt .pods 1 | ternary 1 0 }} }
  {{- end }}
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (dict) $selector (pick $labels "apogee/installation") .values.podLabels $labels | toYaml | nindent 8 }}
      annotations: {{- merge (dict "checksum/config" (sha256sum .config)) .values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "apogee.podBasics" (list $root false) | nindent 6 }}
      {{- include "apogee.placement" .values | nindent 6 }}
      {{- include "apogee.spreading" (list .values $peers $leaders) | nindent 6 }}
      {{- /* After SIGTERM, a former Raft leader forwards requests for up to 35 s before its shutdown begins. */}}
      {{- $forwardSeconds := hasKey .ports "raft" | ternary 35 0 }}
      terminationGracePeriodSeconds: {{ add .lingerSeconds $forwardSeconds $root.Values.shutdownTimeoutSeconds 15 }}
      containers:
        - {{ include "apogee.serverContainer" . | indent 10 | trim }}
      volumes: {{- include "apogee.volumes" (list $root false) | nindent 8 }}
        {{- range .values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if $storage }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: store
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .values.storage.size }} }
  {{- end }}
{{- if .values.disruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "apogee.metadata" (list $root .component .name) | nindent 2 }}
spec:
  maxUnavailable: 1
  # Otherwise a release with no ready pod would block node drains.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {{- toYaml $peers | nindent 4 }}
{{- end }}
{{- end -}}

{{/* Affinity and topology spread. Takes the server's values, and the selectors of its peers and of the preferred leaders. */}}
{{- define "apogee.spreading" -}}
{{- $values := first . -}}
{{- $term := dict "topologyKey" $values.antiAffinityTopologyKey "labelSelector" (index . 1) -}}
{{- $terms := dict "required" $term "preferred" (dict "weight" 100 "podAffinityTerm" $term) -}}
{{- $affinity := $values.affinity | default dict | deepCopy -}}
{{- with get $terms $values.antiAffinity -}}
{{- $key := print $values.antiAffinity "DuringSchedulingIgnoredDuringExecution" -}}
{{- $rules := $affinity.podAntiAffinity | default dict -}}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $key (append (get $rules $key | default list) .)) -}}
{{- end -}}
{{- if and (last .) (ne $values.antiAffinity "none") -}}
{{- /* The weight is low, because spreading the members of one group matters more than spreading the leaders. */ -}}
{{- $leaders := dict "weight" 10 "podAffinityTerm" (dict "topologyKey" $values.antiAffinityTopologyKey "labelSelector" (last .)) -}}
{{- $key := "preferredDuringSchedulingIgnoredDuringExecution" -}}
{{- $rules := $affinity.podAntiAffinity | default dict -}}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $key (append (get $rules $key | default list) $leaders)) -}}
{{- end -}}
affinity: {{- toYaml $affinity | nindent 2 }}
{{- with $values.topologySpreadConstraints }}
topologySpreadConstraints:
  {{- range . }}
  - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $term.labelSelector) | toJson }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "apogee.serverContainer" -}}
{{- $v := .root.Values -}}
{{- $ca := or $v.tls.caSecret $v.tls.caConfigMap | empty | ternary "/etc/apogee-tls/ca.crt" "/etc/apogee-ca/ca.crt" -}}
name: {{ .component }}
command:
  - {{ include "apogee.entrypoint" .root }}
  - sh
  - -c
  # Probes and peers use the pod's primary address. Binding :: would fail on a node without IPv6.
  - |
    any={{ has "::" (list (.values.config).bindAddress (.values.config).httpHost) | ternary "::" "0.0.0.0" }}
    case $POD_IP in *:*) any=::; export ROCKETMQ_BIND_ADDRESS="${ROCKETMQ_BIND_ADDRESS:-::}" ;; esac
    exec "$@" --http-host="${ROCKETMQ_HTTP_HOST:-$any}"
  - listen
  {{- toYaml .command | nindent 2 }}
  - --strict
  - --http-port=8082
  - --shutdown-timeout={{ $v.shutdownTimeoutSeconds }}
  {{- if $v.tls.existingSecret }}
  - --tls-cert=/etc/apogee-tls/tls.crt
  - --tls-key=/etc/apogee-tls/tls.key
  - --tls-peer-ca={{ $ca }}
  - --tls-mode={{ $v.tls.mode }}
  {{- if $v.tls.mutual }}
  - --tls-ca={{ $ca }}
  {{- end }}
  {{- end }}
env:
  - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
  # This name stands for all NameServers, ready or not, so their number can change without a restart of the brokers.
  - { name: NAMESRV_ADDR, value: "{{ include "apogee.host" (list .root "nameservers") }}:9876" }
  {{- if $v.accessControl.enabled }}
  - { name: APOGEE_ADMIN_PASSWORD_FILE, value: /etc/apogee-access/admin-password }
  - { name: APOGEE_CLUSTER_SECRET_FILE, value: /etc/apogee-access/cluster-secret }
  {{- end }}
  {{- range concat .env .values.env }}
  - {{ toJson . }}
  {{- end }}
ports:
  - { name: http, containerPort: 8082 }
  {{- range $name, $port := .ports }}
  - { name: {{ $name }}, containerPort: {{ $port }} }
  {{- end }}
# /livez also answers while a store is recovered, so a long recovery needs no longer limit.
startupProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 1
  timeoutSeconds: 5
  failureThreshold: 300
  terminationGracePeriodSeconds: 5
livenessProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
  # A hung server cannot hand anything over, so it does not get the pod's grace period.
  terminationGracePeriodSeconds: 5
readinessProbe:
  httpGet: { path: /readyz, port: http }
  {{- if and .hasPeers $v.dnsCacheSeconds }}
  initialDelaySeconds: {{ add $v.dnsCacheSeconds 5 }}
  {{- end }}
  periodSeconds: {{ $v.readinessPeriodSeconds }}
  timeoutSeconds: 2
  failureThreshold: 3
{{- if .lingerSeconds }}
lifecycle:
  preStop:
    exec:
      command: {{ concat (list "sh" "-c" (.root.Files.Get "files/pre-stop.sh") "pre-stop") .preStop | toJson }}
{{- end }}
resources: {{- toYaml .values.resources | nindent 2 }}
{{ include "apogee.containerBasics" .root }}
  {{- if .values.storage }}
  - { name: store, mountPath: /home/rocketmq/store }
  {{- end }}
  {{- range .values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end -}}
