{{- if not .Values.restore.file }}
{{- if lt (int .Values.replicas) (int .Values.initialReplicas) }}
{{- fail (printf "replicas is %d, but a new cluster begins with %d members (initialReplicas), and would wait for the others. Set both to the same number." (int .Values.replicas) (int .Values.initialReplicas)) }}
{{- end }}
{{- $own := list "name" "data-dir" "listen-client-urls" "listen-peer-urls" "listen-metrics-urls" "advertise-client-urls" "initial-advertise-peer-urls" "initial-cluster" "initial-cluster-token" "initial-cluster-state" "auto-join" }}
{{- range $flag, $value := .Values.flags }}
{{- if has $flag $own }}
{{- fail (printf "flags.%s cannot be set: the chart sets --%s itself." $flag $flag) }}
{{- end }}
{{- end }}
{{- $name := include "kvorum.name" . }}
{{- $self := include "kvorum.memberUrl" (list . "$(KVORUM_NAME)") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "kvorum.memberLabels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ .Values.replicas }}
  # A new cluster serves when all its members have started. Updates still go member by member.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "kvorum.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "kvorum.memberLabels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kvorum.podSecurity" . | nindent 6 }}
      # A member hands over its leadership, and gives up after 30 seconds.
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: {{ if eq $key "kubernetes.io/hostname" }}{{ $.Values.spread }}{{ else }}ScheduleAnyway{{ end }}
          labelSelector:
            matchLabels: {{- include "kvorum.memberLabels" $ | nindent 14 }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.image" . | nindent 10 }}
          args:
            - server
            {{- range $flag, $value := .Values.flags }}
            {{- /* Helm reads large numbers as floating point. */}}
            - {{ printf "--%s=%s" $flag (kindIs "float64" $value | ternary (int64 $value | toString) (toString $value)) | quote }}
            {{- end }}
          env:
            {{- include "kvorum.podNames" . | nindent 12 }}
            - name: KVORUM_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Below the root of the volume, which may have files of its own and other permissions.
            - { name: KVORUM_DATA_DIR, value: /var/lib/kvorum/data }
            - { name: KVORUM_LISTEN_CLIENT_URLS, value: "{{ include "kvorum.scheme" . }}://0.0.0.0:2379" }
            - { name: KVORUM_LISTEN_PEER_URLS, value: "{{ include "kvorum.scheme" . }}://0.0.0.0:2380" }
            # For probes and metrics, which have no certificate.
            - { name: KVORUM_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            - { name: KVORUM_ADVERTISE_CLIENT_URLS, value: "{{ $self }}:2379" }
            - { name: KVORUM_INITIAL_ADVERTISE_PEER_URLS, value: "{{ $self }}:2380" }
            # Those with which the cluster began. Others join by themselves.
            - name: KVORUM_INITIAL_CLUSTER
              value: {{ include "kvorum.initialCluster" (list . .Values.initialReplicas) | quote }}
            - { name: KVORUM_INITIAL_CLUSTER_TOKEN, value: {{ $name }} }
            - { name: KVORUM_AUTO_JOIN, value: "true" }
            {{- if .Values.tls.secret }}
            - { name: KVORUM_CERT_FILE, value: /run/kvorum/tls/tls.crt }
            - { name: KVORUM_KEY_FILE, value: /run/kvorum/tls/tls.key }
            {{- if .Values.tls.clientCertAuth }}
            - { name: KVORUM_TRUSTED_CA_FILE, value: /run/kvorum/tls/ca.crt }
            {{- end }}
            - { name: KVORUM_PEER_CERT_FILE, value: /run/kvorum/tls/tls.crt }
            - { name: KVORUM_PEER_KEY_FILE, value: /run/kvorum/tls/tls.key }
            - { name: KVORUM_PEER_TRUSTED_CA_FILE, value: /run/kvorum/tls/ca.crt }
            - { name: KVORUM_REQUIRE_PEER_TLS, value: "true" }
            # For `kubectl exec ... kvorum member list` and the like.
            - { name: ETCDCTL_ENDPOINTS, value: "{{ $self }}:2379" }
            {{- include "kvorum.clientTls" . | nindent 12 }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # A member that joins, or reads a long log, may take its time.
          startupProbe:
            httpGet: { path: '/livez?exclude=serializable_read', port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          # Whether the process answers, whatever the other members do: restarts would not bring a majority back.
          livenessProbe:
            httpGet: { path: '/livez?exclude=serializable_read', port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- include "kvorum.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            {{- if .Values.tls.secret }}
            - { name: tls, mountPath: /run/kvorum/tls, readOnly: true }
            {{- end }}
      {{- with .Values.tls.secret }}
      volumes:
        - name: tls
          secret: { secretName: {{ . }}, defaultMode: 0440 }
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "kvorum.claimSpec" .Values.storage | nindent 8 }}
{{- end }}
