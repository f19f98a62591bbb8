{{/*
The rules of files/alerts.yml, adapted to the values. With the ServiceMonitor, whose labels are known, they select only
this installation.
*/}}
{{- define "apogee.alerts" -}}
{{- $file := .Files.Get "files/alerts.yml" | fromYaml -}}
{{- $isScoped := .Values.monitoring.serviceMonitor.enabled -}}
{{- $scope := printf "namespace=%q, installation=%q" .Release.Namespace (include "apogee.name" .) -}}
{{- range $group := $file.groups -}}
{{- $rules := list -}}
{{- range $group.rules -}}
{{- if and (eq .alert "ApogeeServerMissing") $isScoped -}}
{{- $rules = concat $rules (include "apogee.missingPodAlerts" $ | fromYamlArray) -}}
{{- else if and (eq .alert "ApogeeBackupStale") ($.Values.backup).enabled -}}
{{- $maxAge := $.Values.backup.maxAgeSeconds | default 3600 | int -}}
{{- $rules = append $rules (set . "expr" (replace "26 * 3600" (toString $maxAge) .expr)) -}}
{{- if $isScoped }}{{ $rules = append $rules (include "apogee.missingBackupAlert" (list $ $maxAge) | fromYaml) }}{{ end -}}
{{- else -}}
{{- $rules = append $rules . -}}
{{- end -}}
{{- end -}}
{{- range ternary $rules list $isScoped -}}
{{- $scoped := regexReplaceAll `\b(up|(apogee|rocketmq|process|nodejs)_\w+)\b` .expr (printf "${1}{%s}" $scope) -}}
{{- $_ := set . "expr" (replace "}{" ", " $scoped) -}}
{{- end -}}
{{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- toYaml $file -}}
{{- end -}}

{{/* A pod without an address is not a target. The values say how many there must be, even if none has ever started. */}}
{{- define "apogee.missingPodAlerts" -}}
{{- range include "apogee.statefulSets" . | fromJsonArray }}
- alert: ApogeeServerMissing
  expr: (count(group by (instance) (up{instance=~"{{ .name }}-({{ until (int .pods) | join "|" }})"})) or vector(0)) < {{ .pods }}
  for: 5m
  labels:
    severity: critical
    namespace: {{ quote $.Release.Namespace }}
    job: apogee
    installation: {{ include "apogee.name" $ }}
    statefulset: {{ .name }}
  annotations:
    summary: "Prometheus finds {{ "{{ $value }}" }} of the {{ .pods }} pods of {{ .name }}."
    description: "Run `kubectl describe pod -n {{ $.Release.Namespace }} {{ .name }}`. If the pods are running, check that Prometheus selects the ServiceMonitor."
    runbook: docs/operating/kubernetes.md#repair-a-release
{{- end }}
{{- end -}}

{{/* Takes the root and the maximum age of a backup in seconds. */}}
{{- define "apogee.missingBackupAlert" -}}
alert: ApogeeBackupMissing
expr: >-
  group by (namespace, job, installation, cluster, node_id) (last_over_time(apogee_broker_is_master[10m]))
  unless on (cluster, node_id) last_over_time(apogee_backup_last_success_timestamp_seconds[2d])
  unless on (cluster, node_id) last_over_time(apogee_broker_is_standby[10m]) == 1
for: {{ last . }}s
labels:
  severity: warning
annotations:
  summary: "{{ "{{ $labels.node_id }}" }} has no recorded backup."
  description: "Check the events and logs of the CronJob {{ include "apogee.name" (first .) }}-backup and its pods."
  runbook: docs/operating/kubernetes.md#back-up
{{- end -}}
