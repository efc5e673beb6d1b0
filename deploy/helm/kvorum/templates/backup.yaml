{{- if and .Values.backup.enabled (not .Values.restore.file) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "kvorum.backupClaim" . }}
  labels: {{- include "kvorum.backupLabels" . | nindent 4 }}
  annotations:
    # The backups outlive the cluster.
    helm.sh/resource-policy: keep
spec: {{- include "kvorum.claimSpec" .Values.backup | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "kvorum.name" . }}-backup
  labels: {{- include "kvorum.backupLabels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {{- include "kvorum.backupLabels" . | nindent 12 }}
        spec:
          {{- include "kvorum.podSecurity" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "kvorum.image" . | nindent 14 }}
              # A file has its name when it is complete and its hash was checked. Older ones are removed only then.
              command:
                - sh
                - -ec
                - |
                  cd /mnt/backup
                  kvorum snapshot save "kvorum-$(date -u +%Y%m%dT%H%M%SZ).db"
                  ls -1 kvorum-*.db | sort -r | tail -n +$((KEEP + 1)) | xargs -r rm -v --
              env:
                {{- include "kvorum.podNames" . | nindent 16 }}
                - name: ETCDCTL_ENDPOINTS
                  value: "{{ include "kvorum.scheme" . }}://{{ include "kvorum.name" . }}.$(POD_NAMESPACE).svc:2379"
                - { name: KEEP, value: {{ .Values.backup.keep | quote }} }
                {{- if .Values.tls.secret }}
                {{- include "kvorum.clientTls" . | nindent 16 }}
                {{- end }}
                {{- with .Values.auth.secret }}
                - name: ETCDCTL_USER
                  valueFrom: { secretKeyRef: { name: {{ . }}, key: username } }
                - name: ETCDCTL_PASSWORD
                  valueFrom: { secretKeyRef: { name: {{ . }}, key: password } }
                {{- end }}
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 512Mi }
              {{- include "kvorum.containerSecurity" . | nindent 14 }}
              volumeMounts:
                - { name: backup, mountPath: /mnt/backup }
                {{- if .Values.tls.secret }}
                - { name: tls, mountPath: /run/kvorum/tls, readOnly: true }
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: {{ include "kvorum.backupClaim" . }} }
            {{- with .Values.tls.secret }}
            - name: tls
              secret: { secretName: {{ . }}, defaultMode: 0440 }
            {{- end }}
{{- end }}
