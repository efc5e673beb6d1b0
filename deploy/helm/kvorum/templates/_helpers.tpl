{{- define "kvorum.name" -}}
{{- if .Values.fullnameOverride -}}{{ .Values.fullnameOverride }}
{{- else if contains "kvorum" .Release.Name -}}{{ .Release.Name }}
{{- else -}}{{ printf "%s-kvorum" .Release.Name }}{{- end -}}
{{- end -}}

{{- define "kvorum.labels" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "kvorum.memberLabels" -}}
{{ include "kvorum.labels" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "kvorum.backupLabels" -}}
{{ include "kvorum.labels" . }}
app.kubernetes.io/component: backup
{{- end -}}

{{- define "kvorum.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end -}}

{{- define "kvorum.scheme" -}}{{ if .Values.tls.secret }}https{{ else }}http{{ end }}{{- end -}}

{{- /* Of a list of the context and the name of a member: where it is known to the others, without the port. */ -}}
{{- define "kvorum.memberUrl" -}}
{{- $context := index . 0 -}}
{{ include "kvorum.scheme" $context }}://{{ index . 1 }}.{{ include "kvorum.name" $context }}-members.$(POD_NAMESPACE).svc
{{- end -}}

{{- /* Of a list of the context and the number of founders. */ -}}
{{- define "kvorum.initialCluster" -}}
{{- $context := index . 0 -}}
{{- $name := include "kvorum.name" $context -}}
{{- range $i := until (int (index . 1)) -}}
{{- if $i }},{{ end }}{{ $name }}-{{ $i }}={{ include "kvorum.memberUrl" (list $context (printf "%s-%d" $name $i)) }}:2380
{{- end -}}
{{- end -}}

{{- define "kvorum.podNames" -}}
- name: POD_NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
{{- end -}}

{{- /* For the command `kvorum`, whose variables are those of etcdctl where the server runs, too. */ -}}
{{- define "kvorum.clientTls" -}}
- { name: ETCDCTL_CACERT, value: /run/kvorum/tls/ca.crt }
- { name: ETCDCTL_CERT, value: /run/kvorum/tls/tls.crt }
- { name: ETCDCTL_KEY, value: /run/kvorum/tls/tls.key }
{{- end -}}

{{- define "kvorum.podSecurity" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
automountServiceAccountToken: false
# Otherwise every Service puts variables that begin like those of kvorum into the containers.
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "kvorum.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "kvorum.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ . }}
{{- end }}
resources: { requests: { storage: {{ .size }} } }
{{- end -}}

{{- define "kvorum.backupClaim" -}}{{ include "kvorum.name" . }}-backup{{- end -}}
