{{- if .Values.restore.file }}
{{- $name := include "kvorum.name" . }}
{{- $first := printf "%s-0" $name }}
{{- $labels := merge (dict "app.kubernetes.io/component" "restore") (include "kvorum.labels" . | fromYaml) }}
# What the StatefulSet will take for the data of the first member.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $first }}
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec: {{- include "kvorum.claimSpec" .Values.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  # A volume that has data already is left as it is.
  backoffLimit: 0
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
    spec:
      {{- include "kvorum.podSecurity" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "kvorum.image" . | nindent 10 }}
          args:
            - snapshot
            - restore
            - /mnt/backup/{{ .Values.restore.file }}
            - --data-dir=/var/lib/kvorum/data
            - --name={{ $first }}
            - --initial-advertise-peer-urls={{ include "kvorum.memberUrl" (list . $first) }}:2380
            - --initial-cluster={{ include "kvorum.initialCluster" (list . 1) }}
            # Members of the cluster that the backup is from must not take this one for theirs.
            - --initial-cluster-token=$(POD_UID)
            # Clients that keep running have seen later revisions, and must start their watches again.
            - --bump-revision=1000000000
            - --mark-compacted
            {{- with .Values.flags.replicas }}
            - --replicas={{ . }}
            {{- end }}
          env:
            {{- include "kvorum.podNames" . | nindent 12 }}
            - name: POD_UID
              valueFrom: { fieldRef: { fieldPath: metadata.uid } }
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- include "kvorum.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: backup, mountPath: /mnt/backup, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ $first }} }
        - name: backup
          persistentVolumeClaim: { claimName: {{ .Values.restore.claim | default (include "kvorum.backupClaim" .) }}, readOnly: true }
{{- end }}
