# Made from deploy/helm/kvorum by `npm run manifests`; change it there.
# sha256 of both: 5b61b4a5495c7efd34690a3eb2bc82419c3a7bc0372dd907d94c34985ce736ea
---
# Source: kvorum/templates/networkpolicy.yaml
# Whoever reaches the peer port can pose as a member.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: member
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: member
      ports:
        - { port: client }
        - { port: peer }
    - ports:
        - { port: client }
    - ports:
        - { port: metrics }
---
# Source: kvorum/templates/disruptionbudget.yaml
# Machines are drained one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: member
---
# Source: kvorum/templates/backup.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: kvorum-backup
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: backup
  annotations:
    # The backups outlive the cluster.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
# Source: kvorum/templates/services.yaml
# For clients: one address for all members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
spec:
  selector:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Source: kvorum/templates/services.yaml
# A name for each member. They have to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-members
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
---
# Source: kvorum/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: member
spec:
  serviceName: kvorum-members
  replicas: 3
  # A new cluster serves when all its members have started. Updates still go member by member.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvorum
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/component: member
    spec:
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
      # A member hands over its leadership, and gives up after 30 seconds.
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: member
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: member
      containers:
        - name: kvorum
          image: "kvorum:0.1.0"
          imagePullPolicy: IfNotPresent
          args:
            - server
          env:
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: KVORUM_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Below the root of the volume, which may have files of its own and other permissions.
            - { name: KVORUM_DATA_DIR, value: /var/lib/kvorum/data }
            - { name: KVORUM_LISTEN_CLIENT_URLS, value: "https://0.0.0.0:2379" }
            - { name: KVORUM_LISTEN_PEER_URLS, value: "https://0.0.0.0:2380" }
            # For probes and metrics, which have no certificate.
            - { name: KVORUM_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            - { name: KVORUM_ADVERTISE_CLIENT_URLS, value: "https://$(KVORUM_NAME).kvorum-members.$(POD_NAMESPACE).svc:2379" }
            - { name: KVORUM_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(KVORUM_NAME).kvorum-members.$(POD_NAMESPACE).svc:2380" }
            # Those with which the cluster began. Others join by themselves.
            - name: KVORUM_INITIAL_CLUSTER
              value: "kvorum-0=https://kvorum-0.kvorum-members.$(POD_NAMESPACE).svc:2380,kvorum-1=https://kvorum-1.kvorum-members.$(POD_NAMESPACE).svc:2380,kvorum-2=https://kvorum-2.kvorum-members.$(POD_NAMESPACE).svc:2380"
            - { name: KVORUM_INITIAL_CLUSTER_TOKEN, value: kvorum }
            - { name: KVORUM_AUTO_JOIN, value: "true" }
            - { name: KVORUM_CERT_FILE, value: /run/kvorum/tls/tls.crt }
            - { name: KVORUM_KEY_FILE, value: /run/kvorum/tls/tls.key }
            - { name: KVORUM_TRUSTED_CA_FILE, value: /run/kvorum/tls/ca.crt }
            - { name: KVORUM_PEER_CERT_FILE, value: /run/kvorum/tls/tls.crt }
            - { name: KVORUM_PEER_KEY_FILE, value: /run/kvorum/tls/tls.key }
            - { name: KVORUM_PEER_TRUSTED_CA_FILE, value: /run/kvorum/tls/ca.crt }
            - { name: KVORUM_REQUIRE_PEER_TLS, value: "true" }
            # For `kubectl exec ... kvorum member list` and the like.
            - { name: ETCDCTL_ENDPOINTS, value: "https://$(KVORUM_NAME).kvorum-members.$(POD_NAMESPACE).svc:2379" }
            - { name: ETCDCTL_CACERT, value: /run/kvorum/tls/ca.crt }
            - { name: ETCDCTL_CERT, value: /run/kvorum/tls/tls.crt }
            - { name: ETCDCTL_KEY, value: /run/kvorum/tls/tls.key }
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: tls, mountPath: /run/kvorum/tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: kvorum-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
---
# Source: kvorum/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: kvorum-backup
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels:
            app.kubernetes.io/name: kvorum
            app.kubernetes.io/instance: kvorum
            app.kubernetes.io/component: backup
        spec:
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
          restartPolicy: Never
          containers:
            - name: backup
              image: "kvorum:0.1.0"
              imagePullPolicy: IfNotPresent
              # A file has its name when it is complete and its hash was checked. Older ones are removed only then.
              command:
                - sh
                - -ec
                - |
                  cd /mnt/backup
                  kvorum snapshot save "kvorum-$(date -u +%Y%m%dT%H%M%SZ).db"
                  ls -1 kvorum-*.db | sort -r | tail -n +$((KEEP + 1)) | xargs -r rm -v --
              env:
                - name: POD_NAMESPACE
                  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
                - name: ETCDCTL_ENDPOINTS
                  value: "https://kvorum.$(POD_NAMESPACE).svc:2379"
                - { name: KEEP, value: "14" }
                - { name: ETCDCTL_CACERT, value: /run/kvorum/tls/ca.crt }
                - { name: ETCDCTL_CERT, value: /run/kvorum/tls/tls.crt }
                - { name: ETCDCTL_KEY, value: /run/kvorum/tls/tls.key }
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 512Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backup, mountPath: /mnt/backup }
                - { name: tls, mountPath: /run/kvorum/tls, readOnly: true }
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: kvorum-backup }
            - name: tls
              secret: { secretName: kvorum-tls, defaultMode: 0440 }
