{{- include "apogee.checkShape" . }}
{{- include "apogee.checkStorage" . }}
{{- include "apogee.checkRestrictions" . }}
{{- $name := include "apogee.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "apogee.metadata" (list . "config" (print $name "-config")) | nindent 2 }}
data:
  broker.conf: | {{- include "apogee.brokerConf" . | nindent 4 }}
    {{- /* This setting is not part of the pods' checksum, so that adding a second group does not restart the first. */}}
    {{- if and .Values.broker.spreadLeaders (eq .Values.mode "raft") (gt (int .Values.groups) 1) (not (hasKey (.Values.broker.config | default dict) "preferredLeaderId")) }}
    {{- /* Groups that were installed without a preferred leader get none, because it would restrict `broker lead`. */}}
    {{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-config")).data | default dict }}
    {{- if or (not (hasKey $installed "broker-b.peers")) (contains "preferredLeaderId" (get $installed "broker.conf")) }}
    preferredLeaderId=n0
    {{- end }}
    {{- end }}
  namesrv.conf: | {{- include "apogee.namesrvConf" . | nindent 4 }}
  {{- range include "apogee.brokerSets" . | fromJsonArray }}
  {{- if .group }}
  {{ .group }}.peers: {{ quote .peers }}
  {{- end }}
  {{- end }}
  start-broker: | {{- .Files.Get "files/start-broker.sh" | trim | nindent 4 }}
  admin: | {{- .Files.Get "files/admin.sh" | trim | nindent 4 }}
  {{- if ((.Values.backup).remote).path }}
  backup-remote: | {{- .Files.Get "files/backup-remote.sh" | trim | nindent 4 }}
  backup-transfer: | {{- .Files.Get "files/backup-transfer.sh" | trim | nindent 4 }}
  {{- end }}
  {{- if (.Values.proxy).enabled }}
  proxy.json: {{ include "apogee.proxyConf" . | quote }}
  {{- end }}
---
# This ConfigMap records the shape that the volumes belong to, so it stays with them when the release is uninstalled.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "apogee.metadata" (list . "config" (print $name "-shape")) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  # Chart 0.6.0 does not write this key.
  installation: {{ $name }}
  {{- range $key, $value := include "apogee.shape" . | fromJson }}
  {{ $key }}: {{ quote $value }}
  {{- end }}
