{{- if not .Values.restore.file }}
# For clients: one address for all members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvorum.name" . }}
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec:
  selector: {{- include "kvorum.memberLabels" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# A name for each member. They have to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvorum.name" . }}-members
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kvorum.memberLabels" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
{{- end }}
