# Alert rules for Prometheus. Each cluster needs a job of its own, whose name contains "kvorum":
# docs/operate/monitor.md. Try a change with: promtool check rules deploy/observe/alerts.yml
groups:
  - name: kvorum
    rules:
      - alert: KvorumMemberDown
        expr: up{job=~".*kvorum.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is not responding'
          description: Start the member again, or replace it. The cluster serves while a majority of the members are running.

      - alert: KvorumNoLeader
        expr: etcd_server_has_leader{job=~".*kvorum.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has no leader'
          description: It serves no writes and no linearizable reads. Check that a majority of the members are running, and check the network between them.

      - alert: KvorumNotReady
        expr: kvorum_ready{job=~".*kvorum.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is not ready to serve'
          description: GET /readyz?verbose on its client port shows the reason.

      # Members are scraped at different moments, so each is compared with where the others were a minute ago. The offset
      # must be at least the scrape interval. A member without all shards is left out: its revision follows only its own.
      - alert: KvorumMemberBehind
        expr: >-
          max by (job) (etcd_debugging_mvcc_current_revision{job=~".*kvorum.*"} offset 1m)
          - on (job) group_right () etcd_debugging_mvcc_current_revision{job=~".*kvorum.*"} > 1000
          and on (job, instance) etcd_debugging_mvcc_keys_total{job=~".*kvorum.*"} >= 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is more than a minute and {{ $value }} revisions behind'
          description: Its replicas are not keeping up. Check its disk, its CPU, and the network to the other members.

      - alert: KvorumBackupOld
        expr: time() - kvorum_backup_due_timestamp_seconds{job=~".*kvorum.*"} > 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The next backup of {{ $labels.instance }} is more than a day overdue'
          description: See its log for the reason (--backup-dirs).

      - alert: KvorumBackupFailing
        expr: kvorum_backup_failing{job=~".*kvorum.*"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The backups of {{ $labels.instance }} are failing'
          description: Check that it can write to --backup-dirs. `kvorum events` shows the reason.

      - alert: KvorumManyLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job=~".*kvorum.*"}[15m]) > 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} saw {{ $value | humanize }} leader changes in 15 minutes'
          description: Connections are dropping, or the network, disks or CPUs are too slow for the election timeout.

      - alert: KvorumSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (
          rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*kvorum.*"}[2m]))) > 0.2
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} for a write'
          description: Every write waits for the disks of a majority. Give the data directory a faster disk, or one of its own.

      - alert: KvorumMemberSlow
        expr: kvorum_slow{job=~".*kvorum.*"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is too slow to lead'
          description: Its disk or event loop is slow, so it gave its leaderships to other members. Check its disk and CPU.

      - alert: KvorumQuotaNearlyFull
        expr: >-
          etcd_mvcc_db_total_size_in_bytes{job=~".*kvorum.*"}
          / etcd_server_quota_backend_bytes{job=~".*kvorum.*"} > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota'
          description: Compact old revisions, delete keys, or raise --quota-backend-bytes on all members.

      - alert: KvorumQuotaFull
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*kvorum.*", alarm_type="NOSPACE"}) > 0
        labels: { severity: critical }
        annotations:
          summary: 'The cluster {{ $labels.job }} is out of space and refuses writes'
          description: Compact, delete keys, or raise --quota-backend-bytes on all members. Then clear the alarm with `kvorum alarm disarm`.

      - alert: KvorumKeyQuotaNearlyFull
        expr: >-
          max by (job, quota, unit) (kvorum_quota_used{job=~".*kvorum.*"} / kvorum_quota_limit{job=~".*kvorum.*"}) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.quota }} has used {{ $value | humanizePercentage }} of its quota of {{ $labels.unit }}'
          description: Delete keys there, or raise the quota in --quotas on all members.

      - alert: KvorumDataDiffers
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*kvorum.*", alarm_type="CORRUPT"}) > 0
        labels: { severity: critical }
        annotations:
          summary: 'The members of {{ $labels.job }} have different data'
          description: Keep the data directories. `kvorum alarm list` names the member that differs; replace it.

      - alert: KvorumReplicaDamaged
        expr: kvorum_groups_quarantined{job=~".*kvorum.*"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} damaged replicas'
          description: The log of the member names the damaged file. See docs/operate/repair.md.

      - alert: KvorumDamageFound
        expr: time() - kvorum_damage_last_timestamp_seconds{job=~".*kvorum.*"} < 86400
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} found damaged data within the last day'
          description: Check its disk, even if the member has repaired the data. Then run `kvorum check`.

      - alert: KvorumLinkBroken
        expr: >-
          etcd_network_active_peers{job=~".*kvorum.*"} == 0
          and on (job, Remote) etcd_network_active_peers{job=~".*kvorum.*"} == 1
          and on (job, instance) etcd_network_active_peers{job=~".*kvorum.*"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot reach the member {{ $labels.Remote }}'
          description: Another member is relaying their messages. Check the network between the two.

      # For a member that Prometheus no longer scrapes, or can still reach. Otherwise KvorumMemberDown fires.
      - alert: KvorumMemberUnreachable
        expr: >-
          max by (job, Remote) (etcd_network_active_peers{job=~".*kvorum.*"}) == 0
          unless on (job) up{job=~".*kvorum.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'No member of {{ $labels.job }} can reach the member {{ $labels.Remote }}'
          description: Check that it is running, and check the network to it. If it is gone for good, replace or remove it.

      - alert: KvorumBusyProcess
        expr: kvorum_event_loop_delay_seconds{job=~".*kvorum.*", quantile="0.99"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The event loop of {{ $labels.instance }} is delayed by {{ $value | humanizeDuration }}'
          description: The process needs more CPU time.

      # One failover fails the writes that are under way. The window is shorter than the wait, so that alone does not fire.
      - alert: KvorumFailedWrites
        expr: increase(etcd_server_proposals_failed_total{job=~".*kvorum.*"}[3m]) >= 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps failing writes: {{ $value | humanize }} in the last 3 minutes'
          description: There was no leader, or no majority answered in time.

      - alert: KvorumFewFileDescriptorsLeft
        expr: process_open_fds{job=~".*kvorum.*"} / process_max_fds{job=~".*kvorum.*"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of its file descriptors open'
          description: Clients may not be closing their connections. Raise the limit with `ulimit -n`, or LimitNOFILE in the systemd unit.

      - alert: KvorumCertificateExpires
        expr: kvorum_tls_certificate_not_after_seconds{job=~".*kvorum.*"} - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: Replace the file. The member reloads it automatically.

      - alert: KvorumCertificateNotReplaced
        expr: kvorum_tls_reload_failing{job=~".*kvorum.*"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot use its new certificate'
          description: It keeps using the old one. See its log for what is wrong with the files.
