{{- if not .Values.restore.file }}
# Machines are drained one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kvorum.name" . }}
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "kvorum.memberLabels" . | nindent 6 }}
{{- end }}
