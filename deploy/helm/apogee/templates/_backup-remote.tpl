{{/* Puts rclone's containers before and after the backup. Takes the root and the spec of the backup pod. */}}
{{- define "apogee.withTransfers" -}}
{{- $root := first . -}}
{{- $remote := $root.Values.backup.remote -}}
{{- $secret := required "backup.remote.existingSecret must name a Secret with the key rclone.conf." $remote.existingSecret -}}
{{- $pod := last . | fromYaml -}}
{{- $backup := first $pod.containers -}}
{{- $env := list (dict "name" "RCLONE_CONFIG" "value" "/etc/rclone/rclone.conf") (dict "name" "HOME" "value" "/tmp") -}}
{{- range $backup.env }}{{ if has .name (list "BROKER_NAMES" "REMOTE") }}{{ $env = append $env . }}{{ end }}{{ end -}}
{{- /* rclone gets neither the cluster's passwords nor its TLS key. */ -}}
{{- $mounts := list (dict "name" "rclone" "mountPath" "/etc/rclone" "readOnly" true) -}}
{{- range $backup.volumeMounts }}{{ if has .name (list "tmp" "config" "backups") }}{{ $mounts = append $mounts . }}{{ end }}{{ end -}}
{{- $small := dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "memory" "512Mi") -}}
{{- $steps := dict -}}
{{- range $step := list "download" "upload" -}}
{{- $own := dict
  "name" $step "image" ($remote.image | default "docker.io/rclone/rclone:1.73.3")
  "command" (list "sh" "/etc/apogee/backup-transfer" $step) "env" (concat $env ($remote.env | default list))
  "volumeMounts" $mounts "resources" ($remote.resources | default $small) -}}
{{- $_ := set $steps $step (merge $own (pick $backup "securityContext" "terminationMessagePolicy")) -}}
{{- end -}}
{{- $_ := set $pod "initContainers" (list $steps.download $backup) -}}
{{- $_ = set $pod "containers" (list $steps.upload) -}}
{{- $_ = set $pod "volumes" (append $pod.volumes (dict "name" "rclone" "secret" (dict "secretName" $secret "defaultMode" 0440))) -}}
{{- toYaml $pod -}}
{{- end -}}

{{/* Turns the spec of a pod with transfers into one that only checks the bucket, and so needs no backup volume. */}}
{{- define "apogee.checkPod" -}}
{{- $pod := fromYaml . -}}
{{- $check := first $pod.containers -}}
{{- $needed := list "rclone" "tmp" "config" -}}
{{- $mounts := list -}}
{{- range $check.volumeMounts }}{{ if has .name $needed }}{{ $mounts = append $mounts . }}{{ end }}{{ end -}}
{{- /* A check copies a damaged log file to /tmp. */ -}}
{{- $volumes := list (dict "name" "tmp" "emptyDir" (dict "sizeLimit" "512Mi")) -}}
{{- range $pod.volumes }}{{ if has .name (without $needed "tmp") }}{{ $volumes = append $volumes . }}{{ end }}{{ end -}}
{{- $_ := set $check "name" "check" -}}
{{- $_ = set $check "command" (list "sh" "/etc/apogee/backup-transfer" "check") -}}
{{- $_ = set $check "volumeMounts" $mounts -}}
{{- $_ = set $pod "volumes" $volumes -}}
{{- toYaml (omit $pod "initContainers") -}}
{{- end -}}
