# Alert rules for Prometheus. docs/reference/alerts.md describes what to do about each alert.
# The rules expect one scrape job for each cluster, which includes its controllers.
groups:
  - name: jackdaw
    rules:
      - alert: JackdawNodeDown
        expr: max by (job, node_id) (jackdaw_node_down) == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node_id }} is down"
          description: The active controller has fenced this broker, or gets no response from this controller.

      - alert: JackdawNodeUnreachable
        expr: up == 0 and on (job, instance) last_over_time(jackdaw_build_info[1d])
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: The node has stopped, or Prometheus cannot reach its metrics listener.

      - alert: JackdawBalancerBlocked
        expr: max by (job) (jackdaw_balancer_blocked_replicas) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas stay on lost or cordoned brokers"
          description: The balancer cannot move them. Run jackdaw cluster balancer status for the cause.

      - alert: JackdawNodeNotReady
        expr: jackdaw_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: The node is running but does not serve. Its /readyz gives the reason.

      # The second condition covers a failure before the first scrape.
      - alert: JackdawTaskFailed
        expr: increase(jackdaw_task_failures_total[1h]) > 0 or (jackdaw_task_failures_total > 0 unless jackdaw_task_failures_total offset 1h)
        labels:
          severity: warning
        annotations:
          summary: "Background task {{ $labels.task }} has failed on {{ $labels.instance }}"
          description: It has panicked within the last hour. The node's log has the cause, and shows whether the task has restarted.

      - alert: JackdawTaskStopped
        expr: jackdaw_task_stopped == 1
        labels:
          severity: critical
        annotations:
          summary: "Background task {{ $labels.task }} is stopped on {{ $labels.instance }}"
          description: It has panicked, and cannot restart safely. Its work is not done until the node is restarted.

      - alert: JackdawNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The cluster has {{ $value }} active controllers"
          description: Without an active controller, no leader is elected and no topic can be changed.

      - alert: JackdawPartitionsOffline
        expr: sum by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: These partitions can be neither written nor read.

      - alert: JackdawPartitionsUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions are below min.insync.replicas"
          description: These partitions reject writes with acks=all.

      - alert: JackdawPartitionsUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          description: A replica is down or lags, so these partitions tolerate fewer failures.

      - alert: JackdawUncleanLeaderElection
        # The second part covers a broker that is elected right after its startup, before its first scrape.
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0 or sum by (job) (kafka_controller_controllerstats_uncleanleaderelections_total > 0 and on (job, instance) time() - process_start_time_seconds < 900)
        labels:
          severity: warning
        annotations:
          summary: "A replica outside the ISR was elected leader"
          description: Acknowledged records may have been lost.

      - alert: JackdawLogDirOffline
        expr: jackdaw_log_dir_online == 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is offline"
          description: The disk has failed or hangs, and its replicas are unavailable.

      - alert: JackdawLogDirDegraded
        expr: jackdaw_log_dir_degraded_delay_seconds / clamp_min(jackdaw_log_dir_degraded_peers_delay_seconds, 0.001)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} was {{ $value | humanize }} times slower than the other brokers"
          description: Its replicas have left their ISRs and its leaders have handed over, so partitions have one copy less.

      - alert: JackdawLogDirUnresponsive
        expr: jackdaw_log_dir_unresponsive == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} does not respond"
          description: Calls to the file system hang.

      - alert: JackdawLogDirFull
        expr: jackdaw_log_dirs_full > 0
        labels:
          severity: critical
        annotations:
          summary: "A disk of {{ $labels.instance }} is full"
          description: The broker rejects appends until space is free. `jackdaw log-dir list` shows what deleted topics and live logs take; purge the deleted ones first.

      - alert: JackdawDiskSpaceLow
        expr: jackdaw_log_dir_usable_bytes / jackdaw_log_dir_capacity_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          description: The broker rejects appends when the disk is full. `jackdaw log-dir list` shows what deleted topics and live logs take; purge the deleted ones first.

      - alert: JackdawLogCorrupt
        expr: jackdaw_log_damaged_ranges > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }} on {{ $labels.instance }} is corrupt"
          description: A range of offsets cannot be read from this replica.

      - alert: JackdawCommittedRecordsDiscarded
        expr: >-
          sum by (job, instance) (jackdaw_discard_open_incidents) > 0
          or sum by (job, instance) (increase(jackdaw_discard_incidents_total[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has discarded committed records"
          description: Acknowledged records may be missing from a partition. The broker keeps them for a limited time.

      - alert: JackdawUnconfirmedRecordsDiscarded
        expr: sum by (job, instance) (jackdaw_discard_displaced_entries) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has discarded records that may have been committed"
          description: A leader that lacked them was elected uncleanly. The broker keeps them for a limited time.

      - alert: JackdawRecordsMayBeLost
        expr: jackdaw_partitions_with_possible_loss > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} may have lost records of partitions without an intact replica"
          description: Startup found their logs missing, incomplete or rolled back. They continue with what is left.

      - alert: JackdawCompactionFailed
        expr: jackdaw_cleaner_uncleanable_partitions > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions"
          description: These logs grow without limit.

      - alert: JackdawTransactionHanging
        expr: sum by (job) (kafka_server_replicamanager_partitionswithlatetransactionscount) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Hanging transactions block {{ $value }} partitions"
          description: The last stable offset cannot advance, so read_committed consumers and compaction wait. Run jackdaw txn find-hanging.

      - alert: JackdawGroupLagging
        expr: max by (job, consumergroup, topic) (jackdaw_consumergroup_lag_seconds) > 900
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: The group's consumers are stopped or too slow.

      - alert: JackdawShareGroupLagging
        expr: max by (job, sharegroup, topic) (jackdaw_sharegroup_lag_seconds) > 900
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Share group {{ $labels.sharegroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: The group's consumers are stopped or too slow.

      - alert: JackdawShareRecordsDropped
        expr: sum by (job, sharegroup, topic) (jackdaw_sharegroup_dropped_records) > 0
        labels:
          severity: warning
        annotations:
          summary: "Share group {{ $labels.sharegroup }} has dropped {{ $value }} records of {{ $labels.topic }}"
          description: They reached the delivery limit without being accepted, and the group has no dead-letter topic.

      - alert: JackdawRecordsAtRisk
        expr: sum by (job, group, topic) (jackdaw_retention_records_at_risk) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }} is about to lose {{ $value }} records of {{ $labels.topic }}"
          description: Retention will delete records that the group has not consumed.

      - alert: JackdawMirrorFailed
        expr: max by (job, mirror, topic) (jackdaw_mirror_topic_state{state="failed"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "Mirror {{ $labels.mirror }} has failed for {{ $labels.topic }}"
          description: Nothing is copied to the topic until an operator resumes or rewinds it.

      - alert: JackdawMirrorInterrupted
        expr: max by (job, mirror) (jackdaw_mirror_poll_failing or jackdaw_mirror_fetch_failing) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy from its source"
          description: The source is unreachable, or rejects the mirror's requests.

      - alert: JackdawMirrorLagging
        expr: max by (job, mirror, topic) (jackdaw_mirror_lag_seconds) > 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: A failover loses the records that are not copied yet.

      - alert: JackdawMirrorIncomplete
        expr: max by (job, mirror) (jackdaw_mirror_offsets_failing) > 0 or max by (job, mirror) (jackdaw_mirror_skipped_topics) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mirror {{ $labels.mirror }} leaves out topics or group offsets"
          description: A failover would find them missing or outdated.

      - alert: JackdawTieredUploadsFailing
        expr: max by (job, topic) (jackdaw_tiered_upload_failing) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Uploads of {{ $labels.topic }} to the object store fail"
          description: Segments that are not uploaded are never deleted, so the disks fill up.

      - alert: JackdawTieredUploadsLagging
        expr: max by (job, topic) (jackdaw_tiered_upload_lag_seconds) > 900
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Uploads of {{ $labels.topic }} are {{ $value | humanizeDuration }} behind"
          description: A restore from the bucket would lack the records that are not uploaded.

      - alert: JackdawTieredStoreErrors
        expr: increase(jackdaw_tiered_store_errors_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests of {{ $labels.instance }} to the object store fail"
          description: Consumers of tiered records wait, and uploads are delayed.

      - alert: JackdawTieredObjectCorrupt
        expr: increase(jackdaw_tiered_store_corrupt_reads_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has downloaded a corrupt object"
          description: Consumers cannot read past it while its checksum is wrong.

      - alert: JackdawTieredCheckpointFailing
        expr: max by (job) (jackdaw_tiered_checkpoint_failing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A checkpoint, a backup, an upload of group offsets or a sweep of the object store fails
          description: A restore from the bucket would have outdated data, or unused objects remain.

      - alert: JackdawTieredFenced
        expr: max by (job) (jackdaw_tiered_fenced) > 0
        labels:
          severity: critical
        annotations:
          summary: This cluster is fenced from the object store
          description: This cluster uploads nothing, so its disks fill up.

      - alert: JackdawRestoreLossHigh
        expr: count by (job, topic) (jackdaw_restore_loss_seconds > jackdaw_restore_loss_target_seconds + 900)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A restore would lose more of {{ $labels.topic }} than its settings allow"
          description: The topic is tiered or has a backup, but the bucket is more than 15 minutes behind its schedule.

      - alert: JackdawDisklessFallback
        expr: increase(jackdaw_diskless_fallback_bytes_total[3m]) > 0.1 * increase(jackdaw_diskless_uploaded_bytes_total[3m])
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} replicates diskless topics directly"
          description: No record is at risk, but the traffic between racks is that of classic topics.

      - alert: JackdawDisklessDeletionFailing
        expr: sum by (job) (increase(jackdaw_diskless_sweep_errors_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The objects of diskless topics are not deleted
          description: The bucket grows with every write to these topics.

      - alert: JackdawCertificateExpiresSoon
        expr: jackdaw_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "Certificate {{ $labels.subject }} in the chain of listener {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days"
          description: Clients and other nodes reject an expired certificate.

      - alert: JackdawCertificateRejected
        expr: jackdaw_certificate_rejected == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has rejected the new TLS files of listener {{ $labels.listener }}"
          description: The renewal is not in effect, and the next restart may fail. The node's log has the reason.

      - alert: JackdawDescriptorsLow
        expr: process_open_fds / process_max_fds > 0.9 and on (job, instance) jackdaw_build_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: At the limit, the node accepts no connections and opens no segments.

      - alert: JackdawBudgetNearlyFull
        expr: max by (job, setting, contents) (jackdaw_budget_used_ratio) >= 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.contents }} use {{ $value | humanizePercentage }} of their part of {{ $labels.setting }}"
          description: From about 88 % on, the brokers may reject new ones. Run jackdaw doctor for the largest holders.

      - alert: JackdawMetricsOmitted
        expr: jackdaw_metrics_omitted_series > 0
        for: 30m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} omits {{ $value }} series of {{ $labels.metric }}"
          description: The metric exceeds its limit, so its sums are too low.
