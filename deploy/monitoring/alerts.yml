# Prometheus alert rules for Apogee. docs/operating/monitoring.md explains them.
#
# Critical alerts indicate client failures or message loss. Warnings can wait for working hours. No alert fires
# when a server restarts within three minutes. Every join and aggregation keeps the labels namespace, job and
# installation, so one Prometheus can watch several clusters. The Helm chart contains a copy of this file.
groups:
  - name: apogee-servers
    rules:
      - alert: ApogeeServerDown
        # A target is Apogee's when it has answered with Apogee's metrics during the last day, or by the name of its job.
        # The alert's own series keeps it firing after that day.
        expr: >-
          up == 0 and on (namespace, job, installation, instance) (
            last_over_time(apogee_ready[1d]) or up{job=~".*apogee.*"} or last_over_time(ALERTS{alertname="ApogeeServerDown"}[1d])
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "Start the server and check its log. If it is already running, check the scrape error on the Prometheus Targets page."
          runbook: docs/operating/recovery.md

      - alert: ApogeeServerMissing
        # Service discovery removes the target of a server that is gone. The quantile ignores extra servers during a rollout.
        expr: >-
          floor(quantile_over_time(0.95, count by (namespace, job, installation) (apogee_ready)[1d:1m]))
          unless floor(quantile_over_time(0.95, count by (namespace, job, installation) (apogee_ready)[1d:1m]))
            <= count by (namespace, job, installation) (up and on (namespace, job, installation, instance) last_over_time(apogee_ready[1d]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.job }} has fewer than its usual {{ $value }} Apogee servers."
          description: "Run `apogee doctor` and start the missing server. If you removed it on purpose, silence this alert for a day."
          runbook: docs/operating/recovery.md

      - alert: ApogeeServerRestarting
        # Each start resets the wait of the other alerts. In 0.6.0, the start time varies by a millisecond between scrapes.
        expr: >-
          changes(round(process_start_time_seconds)[1h:30s]) > 3
          and on (namespace, job, installation, instance) last_over_time(apogee_ready[1h])
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in the last hour."
          description: "Check the end of its previous log, and whether it was killed for exceeding its memory limit."
          runbook: docs/operating/recovery.md

      - alert: ApogeeServerNotReady
        # A witness has no leader while its site is the standby.
        expr: >-
          apogee_ready == 0 unless on (namespace, job, installation, instance) (
            apogee_raft_witness_mark_bytes and on (namespace, job, installation, cluster, node_id) apogee_broker_is_standby == 1
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is running but not ready for traffic."
          description: "Check /readyz for the reason, and run `apogee doctor` for a fix."
          runbook: docs/operating/servers.md#probes

      - alert: ApogeeEventLoopDelayed
        expr: nodejs_eventloop_lag_p99_seconds > 0.5 and on (namespace, job, installation, instance) apogee_ready
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 event loop delay on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          description: "Look for CPU throttling and swapping. If the server saturates a core, spread the load over more brokers."
          runbook: docs/operating/performance.md

      - alert: ApogeeMainThreadBusy
        expr: apogee_broker_main_thread_utilization > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The main thread of {{ $labels.node_id }} on {{ $labels.instance }} is busy {{ $value | humanizePercentage }} of the time."
          description: "A broker uses only one core. If it is short of CPU, give it more. Otherwise add a group, and create the busiest topics on it."
          runbook: docs/operating/performance.md#when-to-add-a-group

      - alert: ApogeeOpenFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8 and on (namespace, job, installation, instance) apogee_ready
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: "Raise the limit (LimitNOFILE, ulimit -n), or find the client that leaks connections."
          runbook: docs/reference/limits.md

      - alert: ApogeeCertificateExpiring
        expr: apogee_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.use }} certificate on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: "Replace the certificate files. No restart is required."
          runbook: docs/operating/tls.md#renewing-certificates

      - alert: ApogeeAccessRefused
        expr: sum by (namespace, job, installation, cluster, instance) (rate(apogee_access_refusals_total[5m])) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Access control on {{ $labels.instance }} is denying {{ $value | humanize }} requests per second."
          description: "Run `apogee access status` to list the users, their addresses and the missing permissions."
          runbook: docs/operating/access-control.md#denied-requests-and-the-audit-log

  - name: apogee-brokers
    rules:
      - alert: ApogeeBrokerWithoutMaster
        expr: max by (namespace, job, installation, cluster, node_id) (apogee_namesrv_broker_has_master) == 0
        for: 4m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node_id }} in {{ $labels.cluster }} has no master and cannot accept messages."
          description: "Start its master, or a quorum of its Raft group. If the master is permanently lost, promote a slave or run `apogee broker retire`."
          runbook: docs/operating/recovery.md#a-master-is-lost-for-good

      - alert: ApogeeSendsRefused
        expr: apogee_broker_accepts_sends == 0 and on (namespace, job, installation, instance) apogee_broker_is_master == 1
        for: 4m
        labels:
          severity: critical
        annotations:
          summary: "The master of {{ $labels.node_id }} ({{ $labels.instance }}) is rejecting sends."
          description: "Run `apogee doctor` to find the cause. Free disk space, start the missing replicas or restore brokerPermission."
          runbook: docs/operating/recovery.md#a-disk-is-full

      - alert: ApogeeBrokerNotRegistered
        expr: apogee_nameservers_registered < apogee_nameservers_configured
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node_id }} ({{ $labels.instance }}) is registered with only {{ $value }} of its NameServers."
          description: "Clients that use the other NameServers cannot find this broker. Check those servers, the network and namesrvAddr."
          runbook: docs/operating/servers.md#ports

      - alert: ApogeeDiskNearlyFull
        expr: apogee_storage_disk_used_ratio > apogee_storage_disk_full_ratio - 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.node_id }} ({{ $labels.instance }}) is {{ $value | humanizePercentage }} full."
          description: "Add disk space or lower fileReservedTime before the broker starts rejecting sends."
          runbook: docs/operating/recovery.md#a-disk-is-full

      - alert: ApogeeSlowSyncs
        expr: rate(apogee_storage_sync_duration_seconds_sum[5m]) / rate(apogee_storage_sync_duration_seconds_count[5m]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Average disk sync latency is {{ $value | humanizeDuration }} on {{ $labels.node_id }} ({{ $labels.instance }})."
          description: "Check the disk, its IOPS limit and competing workloads. In a Raft group, transfer leadership to another member."
          runbook: docs/operating/clusters.md#what-an-acknowledgement-means

      - alert: ApogeeDiskSlowsSends
        # A saturated disk alone is no fault: backlogs are meant to be read at its limit.
        expr: avg_over_time(apogee_storage_slows_sends[5m]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.node_id }} ({{ $labels.instance }}) is delaying sends."
          description: "Run `apogee doctor` to see the sync latency and which groups and tasks read most. Check the volume's IOPS and bandwidth limits."
          runbook: docs/operating/monitoring.md#saturated-disks-and-links

      - alert: ApogeeDamagedRecords
        # The second half covers brokers of earlier versions, which only count records. Damage that a start finds is in
        # the counter before the first scrape, so that increase() does not see it.
        expr: >-
          sum without (kind) (apogee_storage_damage_unrepaired{kind!="table"} or apogee_storage_damage_lost) > 0
          or (
            increase(apogee_storage_damaged_records_total[1h]) > 0
            or (apogee_storage_damaged_records_total > 0 and on (namespace, job, installation, instance) time() - process_start_time_seconds < 3600)
          ) unless on (namespace, job, installation, instance) max_over_time(apogee_storage_damage_found_total[1h]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node_id }} ({{ $labels.instance }}) has damaged data that is lost or not yet repaired."
          description: "Run `apogee doctor` to list the files and lost messages. Start any replica that is down, and check the disk."
          runbook: docs/operating/recovery.md#messages-are-damaged

      - alert: ApogeeDamageRepaired
        # A repair at startup is in the counter before the first scrape.
        expr: >-
          sum without (kind) (increase(apogee_storage_damage_repaired_total[1d])) > 0
          or (sum without (kind) (apogee_storage_damage_repaired_total) > 0 and on (namespace, job, installation, instance) time() - process_start_time_seconds < 86400)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node_id }} ({{ $labels.instance }}) repaired damaged data in the last day."
          description: "Run `apogee doctor` to list the files. Check the disk, and replace it unless the damage has another known cause."
          runbook: docs/operating/recovery.md#messages-are-damaged

      - alert: ApogeeTableChanged
        # Not critical, because a broker without a replica cannot tell a damaged table from one that an operator edited.
        expr: apogee_storage_damage_unrepaired{kind="table"} > apogee_storage_damage_lost
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A metadata table of {{ $labels.node_id }} ({{ $labels.instance }}) does not match its checksum."
          description: "Run `apogee doctor` to find the file. Check its content and restart the broker. If nobody edited it, check the disk."
          runbook: docs/operating/monitoring.md#scrub-and-damage

      - alert: ApogeeScrubOverdue
        expr: apogee_storage_scrub_overdue == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The scrub of {{ $labels.node_id }} ({{ $labels.instance }}) has not completed a pass in the expected time."
          description: "Search the broker log for scrub_failed, or raise scrubBytesPerSecond."
          runbook: docs/operating/monitoring.md#scrub-and-damage

      - alert: ApogeeBackupStale
        # Only the replica that served a backup reports it, and that replica may be down. The join omits retired brokers.
        expr: >-
          time() - max by (namespace, job, installation, cluster, node_id) (max_over_time(apogee_backup_last_success_timestamp_seconds[2d]))
            > 26 * 3600
          and on (namespace, job, installation, cluster, node_id) (
            apogee_broker_is_master unless on (namespace, job, installation, instance) apogee_broker_is_standby == 1
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The last backup of {{ $labels.node_id }} in {{ $labels.cluster }} is {{ $value | humanizeDuration }} old."
          description: "Check the schedule and the output of `apogee backup`, and the free space in its directory."
          runbook: docs/operating/backup.md#back-up

  - name: apogee-replication
    rules:
      - alert: ApogeeStableAddressDown
        # One member is enough, because some load balancers cannot connect a backend to itself.
        expr: max by (namespace, job, installation, cluster, node_id) (apogee_raft_client_address_up) == 0
        for: 4m
        labels:
          severity: critical
        annotations:
          summary: "No member of {{ $labels.node_id }} in {{ $labels.cluster }} can reach the leader at the stable address."
          description: "Run `apogee doctor`. Check the load balancer or Service at dLegerClientAddress, and that the members may connect to it."
          runbook: docs/operating/failover.md#set-up-a-stable-address

      - alert: ApogeeRaftNoLeader
        expr: max by (namespace, job, installation, cluster, node_id) (apogee_raft_has_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The Raft group {{ $labels.node_id }} in {{ $labels.cluster }} has no leader."
          description: "Start a quorum of its members, and check that they can reach each other."
          runbook: docs/operating/recovery.md#a-raft-group-has-lost-its-quorum

      - alert: ApogeeRaftQuorumAtRisk
        # The aggregation drops the instance, so that a change of the leader does not restart the wait.
        expr: >-
          max by (namespace, job, installation, cluster, node_id) (
            apogee_raft_voters_in_sync < apogee_raft_voters and apogee_raft_voters_in_sync <= floor(apogee_raft_voters / 2) + 1
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The Raft group {{ $labels.node_id }} has {{ $value }} members in sync and will lose its quorum if another fails."
          description: "Run `apogee broker members -b {{ $labels.node_id }}` to find the member that is down or lagging. Restore it before restarting any other member."
          runbook: docs/operating/clusters.md#members

      - alert: ApogeeRaftMembersCut
        expr: max by (namespace, job, installation, cluster, node_id, member, peer) (apogee_raft_members_cut) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The members {{ $labels.member }} and {{ $labels.peer }} of the Raft group {{ $labels.node_id }} cannot reach each other."
          description: "The group may not survive the loss of its leader. Run `apogee doctor`, and check firewalls, routes and DNS between the two. Do not restart any member."
          runbook: docs/operating/recovery.md#members-cannot-reach-each-other

      - alert: ApogeeRaftSingleCopy
        expr: max by (namespace, job, installation, cluster, node_id) (apogee_raft_single_copy) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The Raft group {{ $labels.node_id }} in {{ $labels.cluster }} stores new messages on only one disk."
          description: "Run `apogee broker members -b {{ $labels.node_id }}`, and restore the data member that is down or lagging. Do not restart the leader or the witness."
          runbook: docs/operating/clusters.md#members

      - alert: ApogeeSlaveNotFollowing
        expr: apogee_replication_following == 0 unless on (namespace, job, installation, instance) apogee_broker_is_standby == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The slave {{ $labels.instance }} of {{ $labels.node_id }} is not replicating from its master."
          description: "Run `apogee doctor` for the cause and a fix."
          runbook: docs/operating/recovery.md#a-slave-does-not-follow

      - alert: ApogeeLinkSlowsSends
        expr: max by (namespace, job, installation, cluster, node_id, slave) (avg_over_time(apogee_replication_link_slows_sends[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The link to the replica {{ $labels.slave }} of {{ $labels.node_id }} is saturated and is delaying sends."
          description: "Run `apogee doctor` to see its throughput and delay. Add bandwidth between the brokers, or reduce the traffic."
          runbook: docs/operating/monitoring.md#saturated-disks-and-links

      - alert: ApogeeSlaveBehind
        expr: max by (namespace, job, installation, cluster, node_id, slave) (apogee_replication_slave_in_sync) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The slave {{ $labels.slave }} of {{ $labels.node_id }} is not in sync with its master."
          description: "Run `apogee cluster replicas` to see the replication lag. Check the slave's disk and the network."
          runbook: docs/operating/clusters.md#asynchronous-slaves

      - alert: ApogeeStandbyDisconnected
        expr: min by (namespace, job, installation, cluster, node_id) (apogee_standby_connected) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A standby of {{ $labels.node_id }} in {{ $labels.cluster }} is not replicating."
          description: "Run `apogee doctor` at both sites. If the standby site was removed, run `apogee standby forget`."
          runbook: docs/operating/monitoring.md#standby-site

      - alert: ApogeeStandbyBehind
        expr: min by (namespace, job, installation, cluster, node_id) (apogee_standby_lag_seconds) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Losing the primary site would lose the last {{ $value | humanizeDuration }} of messages on {{ $labels.node_id }}."
          description: "Run `apogee standby status` for the number of messages. Check the link between the sites and the standby's disk."
          runbook: docs/operating/monitoring.md#standby-site

      - alert: ApogeeStandbyNotReady
        # The two alerts above name their causes, and fire first.
        expr: >-
          max by (namespace, job, installation, cluster, node_id) (apogee_standby_ready) == 0
          unless on (namespace, job, installation, cluster, node_id)
          ALERTS{alertname=~"ApogeeStandbyDisconnected|ApogeeStandbyBehind", alertstate="firing"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "No standby of {{ $labels.node_id }} in {{ $labels.cluster }} is ready to take over."
          description: "Run `apogee standby status` for the reasons and their fixes."
          runbook: docs/operating/monitoring.md#standby-site

      - alert: ApogeeUnreplicatedMessages
        expr: max by (namespace, job, installation, cluster, node_id) (apogee_standby_unreplicated_ranges) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node_id }} in {{ $labels.cluster }} has set aside records that its current master lacks."
          description: "List them with `apogee standby unreplicated`. Then run `apogee standby resend`, with --dismiss if they are not needed."
          runbook: docs/operating/standby.md#when-the-old-site-returns

  - name: apogee-consumers
    rules:
      - alert: ApogeeConsumerLag
        expr: >-
          max by (namespace, job, installation, cluster, topic, consumer_group) (
            rocketmq_consumer_lag_latency_milliseconds{is_system="false", is_retry="false"}
          ) / 1000 > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.consumer_group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}."
          description: "Run `apogee group why {{ $labels.consumer_group }}` to find the cause."
          runbook: docs/reference/lag.md

      - alert: ApogeeUnreadMessagesExpiring
        # A message must have waited for longer than it has left. Otherwise a short fileReservedTime would raise the alert.
        expr: >-
          min by (namespace, job, installation, cluster, topic, consumer_group) (apogee_retention_unread_expiry_seconds) < 86400
          unless min by (namespace, job, installation, cluster, topic, consumer_group) (apogee_retention_unread_expiry_seconds)
            > max by (namespace, job, installation, cluster, topic, consumer_group) (rocketmq_consumer_lag_latency_milliseconds) / 1000
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "In {{ $value | humanizeDuration }}, retention will delete messages in {{ $labels.topic }} that {{ $labels.consumer_group }} has not read."
          description: "Raise fileReservedTime or add disk space, and resume consumption. Delete the group if it is unused."
          runbook: docs/operating/servers.md#unread-messages

      - alert: ApogeeUnreadMessagesDeleted
        # The counter is compared with its value of an hour ago, because increase() misses a series that begins above zero.
        expr: >-
          sum by (namespace, job, installation, cluster, topic, consumer_group) (
            apogee_retention_unread_deleted_messages_total > 0
            unless apogee_retention_unread_deleted_messages_total
              == last_over_time(apogee_retention_unread_deleted_messages_total[1h] offset 1h)
          )
        labels:
          severity: critical
        annotations:
          summary: "Retention deleted messages in {{ $labels.topic }} that {{ $labels.consumer_group }} had not read."
          description: "Run `apogee doctor` for the count and notify the group's owner. Raise fileReservedTime or resume consumption to prevent further loss."
          runbook: docs/operating/servers.md#unread-messages

      - alert: ApogeeDeadLetters
        expr: sum by (namespace, job, installation, cluster, node_id) (increase(rocketmq_send_to_dlq_messages_total[30m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Messages on {{ $labels.node_id }} were moved to a dead-letter queue."
          description: "Inspect them with `apogee dlq list GROUP`. Fix the consumer, then run `apogee dlq resend GROUP`."
          runbook: docs/guide/retries.md#resending-and-resolving
