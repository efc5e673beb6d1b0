# The image that the Dockerfile builds. `tag` is the version of the chart if it is empty.
image:
  repository: kvorum
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Number of members: 3 survive the loss of one, 5 the loss of two. To have more of them, raise it. To have fewer, remove the
# members from the cluster first: see docs/operate/kubernetes.md.
replicas: 3

# Number of members that a new cluster begins with; the others join when it runs. Do not change it later. Set both numbers
# to 1 for a cluster without copies.
initialReplicas: 3

# Flags of `kvorum server` for every member, without the dashes. For example:
#   flags:
#     quota-backend-bytes: 8589934592
#     auto-compaction-retention: 1h
flags: {}

storage:
  size: 10Gi
  # '' is the default class of the cluster. Local disks are the fastest: every write is synced.
  className: ''

# Node.js uses half of the memory limit for its heap.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

tls:
  # Name of a Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. All members share the certificate. It must
  # be valid for *.<name>-members.<namespace>.svc and <name>.<namespace>.svc, for servers and for clients. '': no TLS.
  secret: ''
  # Clients must present a certificate that ca.crt has signed.
  clientCertAuth: true

auth:
  # Name of a Secret with `username` and `password` of a user with the role root, for the backup. Needed if the cluster has
  # users.
  secret: ''

backup:
  enabled: true
  # When to save a backup, as for cron, in the time zone of the cluster's control plane.
  schedule: '0 3 * * *'
  # Number of files to keep.
  keep: 14
  size: 10Gi
  className: ''

# With a file name, the chart contains nothing but a Job that restores this file of the backup volume as the data of the first
# member: see docs/operate/kubernetes.md.
restore:
  file: ''
  # Name of the volume claim that has the file. '': that of the backup of this release.
  claim: ''

# Only members reach the port on which members talk to each other. Has an effect if the network of the cluster supports it.
networkPolicy:
  enabled: true
  # Who may connect as a client, as in `from` of a NetworkPolicy. []: everybody.
  clients: []

# `DoNotSchedule` refuses two members on one machine; `ScheduleAnyway` only avoids it.
spread: ScheduleAnyway

nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ''
podAnnotations: {}

# Name of the Services and the StatefulSet. '': the name of the release.
fullnameOverride: ''
