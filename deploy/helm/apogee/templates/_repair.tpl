{{/* Selects all server pods for kubectl, including those of chart 0.6.0. */}}
{{- define "apogee.serverPods" -}}
{{- $names := list -}}
{{- range include "apogee.statefulSets" . | fromJsonArray }}{{ $names = append $names .name }}{{ end -}}
-n {{ .Release.Namespace }} -l 'apogee/statefulset in ({{ join "," $names }})'
{{- end -}}

{{/* A StatefulSet waits for its last pod, which cannot become ready while its master or its quorum has broken values. */}}
{{- define "apogee.repairAdvice" -}}
If pods were already failing, the rollout can stall. Once it has started, replace the pods that are not ready:

  kubectl delete pod -n {{ .Release.Namespace }} --ignore-not-found --grace-period=5 --wait=false $(kubectl get pod {{ include "apogee.serverPods" . }} --no-headers | awk -F '[ /]+' '$2 < $3 { print $1 }')

If you changed TLS, access control or the cluster secret and new pods cannot join, restart all pods (this causes downtime):

  kubectl delete pod --wait=false {{ include "apogee.serverPods" . }}
{{- end -}}

{{/* A quantity in whole megabytes. The API server normalizes quantities, such as 1.5Gi to 1536Mi. */}}
{{- define "apogee.megabytes" -}}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 -}}
{{- divf (mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .))) 1e6 | int64 -}}
{{- end -}}

{{/* Volume claim templates are immutable. This fails before anything is applied, and prints the steps. */}}
{{- define "apogee.checkStorage" -}}
{{- $steps := list -}}
{{- $kubectl := print "  kubectl -n " .Release.Namespace -}}
{{- range $set := include "apogee.statefulSets" . | fromJsonArray -}}
{{- range ((lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name).spec).volumeClaimTemplates -}}
{{- $wanted := (get $.Values $set.section).storage -}}
{{- $claims := print "pvc -l apogee/statefulset=" $set.name -}}
{{- $growth := sub (include "apogee.megabytes" $wanted.size) (include "apogee.megabytes" .spec.resources.requests.storage) -}}
{{- $orphan := printf "%s delete statefulset %s --cascade=orphan" $kubectl $set.name -}}
{{- if or (lt $growth 0) (ne (.spec.storageClassName | default "") ($wanted.className | default "")) -}}
{{- $steps = concat $steps (list
  (printf "The volumes of %s cannot shrink or change class. To apply %s.storage to new volumes only:" $set.name $set.section) $orphan
  "Or, if its volumes were never bound, recreate them (this deletes any data on them):"
  (printf "%s delete statefulset %s" $kubectl $set.name) (printf "%s delete %s" $kubectl $claims)) -}}
{{- else if gt $growth 0 -}}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $wanted.size))) | toJson -}}
{{- $steps = concat $steps (list
  (printf "To grow the volumes of %s while its pods keep running:" $set.name)
  (printf "%s patch $(%s get %s -o name) -p '%s'" $kubectl (trim $kubectl) $claims $patch) $orphan) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if $steps -}}
{{- fail (printf "Kubernetes cannot update the storage of a StatefulSet.\n%s\nThen repeat this upgrade." (join "\n" $steps)) -}}
{{- end -}}
{{- end -}}
