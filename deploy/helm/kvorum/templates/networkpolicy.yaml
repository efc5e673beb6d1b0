{{- if and .Values.networkPolicy.enabled (not .Values.restore.file) }}
# Whoever reaches the peer port can pose as a member.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvorum.name" . }}
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "kvorum.memberLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "kvorum.memberLabels" . | nindent 14 }}
      ports:
        - { port: client }
        - { port: peer }
    - ports:
        - { port: client }
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels: {{- include "kvorum.backupLabels" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - { port: metrics }
{{- end }}
