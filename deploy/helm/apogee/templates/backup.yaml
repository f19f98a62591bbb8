{{- /* Defaults are repeated here, because an upgrade with --reuse-values from an earlier chart has none. */}}
{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- $remote := $backup.remote | default dict }}
{{- $volume := $remote.temporaryVolume | default (dict "emptyDir" dict) }}
{{- if or $backup.existingClaim (not $remote.path) }}
{{- $claim := required "backup.existingClaim must name the PersistentVolumeClaim that stores the backups, unless backup.remote.path is set." $backup.existingClaim }}
{{- $volume = dict "persistentVolumeClaim" (dict "claimName" $claim) }}
{{- end }}
{{- $names := list }}
{{- range until (int (include "apogee.shape" . | fromJson).sets) }}
{{- $names = append $names (print "broker-" (include "apogee.letters" .)) }}
{{- end }}
{{- $env := dict "BROKER_NAMES" (join " " $names) "KEEP" (get $backup "keep") "RATE" (get $backup "rate") }}
{{- with $remote.path }}{{ $_ := set $env "REMOTE" (trimSuffix "/" .) }}{{ end }}
{{- $pod := include "apogee.scriptPod" (dict "root" . "script" "backup" "isEarly" false "env" $env "volumes" (dict "/backups" $volume)) }}
{{- if $remote.path }}{{ $pod = include "apogee.withTransfers" (list . $pod) }}{{ end }}
{{- with $backup.serviceAccountName }}{{ $pod = set (fromYaml $pod) "serviceAccountName" . | toYaml }}{{ end }}
{{- $jobs := list (dict "name" "backup" "schedule" ($backup.schedule | default "*/15 * * * *") "retries" 1 "seconds" ($backup.timeoutSeconds | default 3600) "pod" $pod) }}
{{- if and $remote.path $remote.checkSchedule }}
{{- $jobs = append $jobs (dict "name" "check" "schedule" $remote.checkSchedule "retries" 0 "seconds" ($remote.checkTimeoutSeconds | default 86400) "pod" (include "apogee.checkPod" $pod)) }}
{{- end }}
{{- range $jobs }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "apogee.metadata" (list $ "backup" (print (include "apogee.name" $) "-" .name)) | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "apogee.labels" (list $ "backup") | nindent 8 }}
    spec:
      backoffLimit: {{ .retries }}
      # A pod that cannot start would otherwise block all later runs.
      activeDeadlineSeconds: {{ int .seconds }}
      template:
        metadata: {{- include "apogee.jobPodMetadata" (list $ "backup") | nindent 10 }}
        spec:
          {{- .pod | nindent 10 }}
{{- end }}
{{- end }}
