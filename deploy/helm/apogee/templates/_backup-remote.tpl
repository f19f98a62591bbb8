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
