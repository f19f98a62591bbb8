{{/* The fields that the specs of all pods share. Takes the root, and whether the pod runs before the release is applied. */}}
{{- define "apogee.podBasics" -}}
{{- $root := first . -}}
{{- $account := $root.Values.serviceAccount | default dict -}}
{{- if and (or $account.create $account.name) (not (and $account.create (last .))) -}}
serviceAccountName: {{ $account.name | default (include "apogee.name" $root) | quote }}
{{ end -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- include "apogee.withoutNulls" $root.Values.podSecurityContext | nindent 2 }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "apogee.withoutNulls" -}}
{{- $kept := dict -}}
{{- range $key, $value := . }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $kept $key $value }}{{ end }}{{ end -}}
{{- toYaml $kept -}}
{{- end -}}

{{/*
Process 1 of every container. The kernel drops signals that process 1 does not handle, so a script or a starting server in
its place would miss SIGTERM, and use its whole grace period.
*/}}
{{- define "apogee.entrypoint" -}}
/home/rocketmq/rocketmq-5.5.0/bin/docker-entrypoint.sh
{{- end -}}

{{/* The fields that all containers share. It ends with the list of mounts, so that a caller can add to it. */}}
{{- define "apogee.containerBasics" -}}
image: {{ printf "%s:%s" .Values.image.repository (include "apogee.imageTag" .) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{- include "apogee.withoutNulls" .Values.securityContext | nindent 2 }}
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  - { name: config, mountPath: /etc/apogee, readOnly: true }
  {{- if .Values.accessControl.enabled }}
  - { name: access, mountPath: /etc/apogee-access, readOnly: true }
  {{- end }}
  {{- if .Values.tls.existingSecret }}
  - { name: tls, mountPath: /etc/apogee-tls, readOnly: true }
  {{- end }}
  {{- if or .Values.tls.caSecret .Values.tls.caConfigMap }}
  - { name: ca, mountPath: /etc/apogee-ca, readOnly: true }
  {{- end }}
{{- end -}}

{{/* The volumes of all pods. Takes the root, and whether the pod may start before its ConfigMap and Secrets exist. */}}
{{- define "apogee.volumes" -}}
{{- $isOptional := last . -}}
{{- $root := first . -}}
- name: tmp
  emptyDir: { sizeLimit: 64Mi }
- name: config
  configMap: { name: {{ include "apogee.name" $root }}-config, defaultMode: 0555, optional: {{ $isOptional }} }
{{- if $root.Values.accessControl.enabled }}
- name: access
  secret: { secretName: {{ include "apogee.accessSecret" $root | quote }}, defaultMode: 0440, optional: {{ $isOptional }} }
{{- end }}
{{- with $root.Values.tls.existingSecret }}
- name: tls
  secret: { secretName: {{ quote . }}, defaultMode: 0440, optional: {{ $isOptional }} }
{{- end }}
{{- if $root.Values.tls.caSecret }}
- name: ca
  secret:
    secretName: {{ quote $root.Values.tls.caSecret }}
    # The Secret may also contain the CA's private key.
    items: [{ key: ca.crt, path: ca.crt }]
    optional: {{ $isOptional }}
{{- else if $root.Values.tls.caConfigMap }}
- name: ca
  configMap: { name: {{ quote $root.Values.tls.caConfigMap }}, optional: {{ $isOptional }} }
{{- end }}
{{- end -}}

{{/* The labels and annotations of a pod that runs a script. Takes the root and the component. */}}
{{- define "apogee.jobPodMetadata" -}}
{{- $jobs := (first .).Values.jobs | default dict -}}
labels: {{ merge (include "apogee.labels" . | fromYaml) ($jobs.podLabels | default dict) | toJson }}
annotations: {{ $jobs.podAnnotations | default dict | toJson }}
{{- end -}}

{{/* Where a pod may run. Takes the values of the broker or of the NameServer. */}}
{{- define "apogee.placement" -}}
nodeSelector: {{ toJson .nodeSelector }}
tolerations: {{ toJson .tolerations }}
{{- with .priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/*
The spec of a pod that runs files/SCRIPT.sh once. Takes a dict with root, script, env (a dict) and isEarly, which says
that the pod runs before the release is applied. The optional field volumes is a dict of sources by mount path.
*/}}
{{- define "apogee.scriptPod" -}}
{{- $root := .root -}}
restartPolicy: Never
{{ include "apogee.podBasics" (list $root .isEarly) }}
{{ include "apogee.placement" $root.Values.nameserver }}
containers:
  - name: {{ .script }}
    command:
      - {{ include "apogee.entrypoint" $root }}
      - sh
      - -c
      - | {{- $root.Files.Get (printf "files/%s.sh" .script) | trim | nindent 8 }}
    env:
      - { name: NAMESRV_ADDR, value: "{{ include "apogee.host" (list $root "namesrv") }}:9876" }
      {{- range $name, $value := .env }}
      {{- /* Kubernetes expands $(NAME) in a value, and turns $$ into $. */}}
      - { name: {{ $name }}, value: {{ toString $value | replace "$" "$$" | quote }} }
      {{- end }}
    {{- $small := dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "memory" "256Mi") }}
    resources: {{ ($root.Values.jobs).resources | default $small | toJson }}
    {{- include "apogee.containerBasics" $root | nindent 4 }}
      {{- range $path, $_ := .volumes }}
      - { name: {{ base $path }}, mountPath: {{ $path }} }
      {{- end }}
volumes:
  {{- include "apogee.volumes" (list $root .isEarly) | nindent 2 }}
  {{- range $path, $source := .volumes }}
  - {{ merge (dict "name" (base $path)) $source | toJson }}
  {{- end }}
{{- end -}}
