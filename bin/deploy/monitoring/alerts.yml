# Prometheus's alerts for Ottla. The book's page alerts.md says what each one means and what to do.
# runbook_url is the book on a broker of your own machine. Replace its beginning with the address at which your team reads the book.
# After a change, run: promtool test rules alerts.test.yml
groups:
  - name: ottla
    rules:
      - alert: OttlaBrokerAway
        expr: up{job=~".*ottla.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} does not answer Prometheus."
          runbook_url: http://localhost:8080/docs/alerts.html#a-broker-is-away

      # This also finds a broker that Prometheus no longer lists, such as a deleted pod.
      - alert: OttlaBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The controller of {{ $labels.job }} receives no heartbeats from {{ $value }} broker(s)."
          runbook_url: http://localhost:8080/docs/alerts.html#a-broker-is-fenced

      - alert: OttlaNoController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no active controller."
          runbook_url: http://localhost:8080/docs/alerts.html#the-cluster-has-no-controller

      # Only the active controller counts: a disconnected broker knows no leaders, although the partitions have them.
      - alert: OttlaPartitionWithoutLeader
        expr: |
          max by (job) (
            kafka_controller_kafkacontroller_offlinepartitionscount
            and kafka_controller_kafkacontroller_activecontrollercount == 1
          ) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partition(s) of {{ $labels.job }} have no leader."
          runbook_url: http://localhost:8080/docs/alerts.html#a-partition-has-no-leader

      - alert: OttlaUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partition(s) of {{ $labels.job }} have a replica out of sync."
          runbook_url: http://localhost:8080/docs/alerts.html#a-partition-is-under-replicated

      - alert: OttlaUnderMinInSync
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partition(s) of {{ $labels.job }} refuse records with acks=all."
          runbook_url: http://localhost:8080/docs/alerts.html#a-partition-has-too-few-in-sync-replicas

      # Each new partition needs one election. A restart causes many, but only for some minutes.
      - alert: OttlaElectionsFlapping
        expr: |
          sum by (job) (increase(ottla_raft_elections_won_total[5m]))
          - max by (job) (clamp_min(delta(kafka_controller_kafkacontroller_globalpartitioncount[5m]), 0)) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Partitions of {{ $labels.job }} have elected new leaders again and again for 15 minutes."
          runbook_url: http://localhost:8080/docs/alerts.html#leaders-change-again-and-again

      - alert: OttlaDiskFull
        expr: ottla_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "Broker {{ $labels.instance }} refuses records, because a volume is full."
          runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-full

      - alert: OttlaDiskFullSoon
        expr: predict_linear(ottla_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.folder }} on {{ $labels.instance }} is full within four hours."
          runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-full-within-four-hours

      - alert: OttlaFlushSlow
        expr: histogram_quantile(0.99, rate(ottla_log_flush_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "On broker {{ $labels.instance }}, one fsync in a hundred takes more than half a second."
          runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-slow

      - alert: OttlaFolderFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "Broker {{ $labels.instance }} has a data folder that is offline."
          runbook_url: http://localhost:8080/docs/alerts.html#a-data-folder-has-failed

      # The alert stays if the broker stops.
      - alert: OttlaDamageFound
        expr: last_over_time(ottla_damage_found[1h]) == 1
        labels: {severity: critical}
        annotations:
          summary: "Broker {{ $labels.instance }} has found damaged records on its disk."
          runbook_url: http://localhost:8080/docs/alerts.html#a-broker-has-found-damaged-records

      - alert: OttlaDiskDamagesFiles
        expr: ottla_damaged_places_total > 0 unless ottla_damaged_places_total == ottla_damaged_places_total offset 6h
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} has found damage in its files."
          runbook_url: http://localhost:8080/docs/alerts.html#a-disk-damages-files

      - alert: OttlaRepairStuck
        expr: ottla_damaged_replicas > ottla_damaged_replicas_lost
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} has a replica that stays damaged."
          runbook_url: http://localhost:8080/docs/alerts.html#a-repair-does-not-end

      # The maximum has no label instance, so the alert stays when the coordinator moves to another broker.
      # The offsets of SQL servers and Connect workers in their command topic have no meaning.
      - alert: OttlaLagRising
        expr: |
          max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds{topic!~"_ottla-(sql|connect)-.*-commands"}) > 300
          and max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds)
            > max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds offset 5m) + 15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} is more than five minutes behind in {{ $labels.topic }}, and its lag rises."
          runbook_url: http://localhost:8080/docs/alerts.html#a-group-falls-behind

      - alert: OttlaQueueFallsBehind
        expr: max by (job, group, topic) (ottla_share_group_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} has a record in {{ $labels.topic }} that is unfinished after five minutes."
          runbook_url: http://localhost:8080/docs/alerts.html#a-queue-falls-behind

      - alert: OttlaDeadLettersStuck
        expr: |
          max by (job, group, topic, partition) (ottla_share_group_pending_dead_letters) > 0
          and max by (job, group, topic, partition) (changes(ottla_share_group_start_offset[5m])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The brokers can't write the dead letters of share group {{ $labels.group }} from {{ $labels.topic }}."
          runbook_url: http://localhost:8080/docs/alerts.html#dead-letters-are-stuck

      - alert: OttlaTransactionHangs
        expr: sum by (job) (kafka_server_replicamanager_partitionswithlatetransactionscount) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Consumers with read_committed wait in {{ $value }} partition(s) of {{ $labels.job }}."
          runbook_url: http://localhost:8080/docs/alerts.html#a-transaction-hangs

      - alert: OttlaRemoteStoreFails
        expr: ottla_remote_store_failing + ottla_remote_partitions_full > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't use its remote store, so tiered topics grow on disk."
          runbook_url: http://localhost:8080/docs/alerts.html#the-remote-store-fails

      - alert: OttlaRemoteObjectDamaged
        expr: increase(ottla_remote_damaged_reads_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found a remote object damaged or missing."
          runbook_url: http://localhost:8080/docs/alerts.html#a-remote-object-is-damaged

      # The time is an offset of a group. The range outlasts the move of its coordinator, and its expiry after a week.
      - alert: OttlaBackupOld
        expr: time() - max by (job, backup) (max_over_time(ottla_backup_timestamp_seconds[4w])) > 26 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.backup }} has made no good backup of {{ $labels.job }} for more than 26 hours."
          runbook_url: http://localhost:8080/docs/alerts.html#the-last-backup-is-old

      - alert: OttlaCertificateExpires
        expr: ottla_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days."
          runbook_url: http://localhost:8080/docs/alerts.html#a-certificate-expires

      - alert: OttlaControllerOpen
        expr: max by (job) (ottla_open_controllers) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} checks its clients, but a controller admits any broker. Set ottla.cluster.secret on all nodes."
          runbook_url: http://localhost:8080/docs/alerts.html#a-controller-admits-any-broker

  - name: ottla-standby
    rules:
      # Only the coordinator of one group has the metric. The range outlasts its move, and ends the alert soon after a promotion.
      - alert: OttlaStandbyBehind
        expr: min by (job) (last_over_time(ottla_standby_lag_seconds[2m])) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.job }} is more than a minute behind its source."
          runbook_url: http://localhost:8080/docs/alerts.html#a-standby-is-behind

  - name: ottla-sql
    rules:
      - alert: OttlaSqlQueryStopped
        expr: max by (job, query) (ottla_sql_query_state{state="ERROR"} or ottla_sql_query_lacks_rights) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The SQL query {{ $labels.query }} has an error, and writes no results."
          runbook_url: http://localhost:8080/docs/alerts.html#a-sql-query-has-stopped

  - name: ottla-connect
    rules:
      - alert: OttlaConnectorFailed
        expr: max by (job, connector) (ottla_connect_connector_state{state="FAILED"} or ottla_connect_connector_lacks_rights) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The connector {{ $labels.connector }} has failed, or lacks a right."
          runbook_url: http://localhost:8080/docs/alerts.html#a-connector-has-failed

      - alert: OttlaConnectorWaits
        expr: max by (job, connector) (ottla_connect_connector_waiting) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The connector {{ $labels.connector }} has waited for another system for five minutes."
          runbook_url: http://localhost:8080/docs/alerts.html#a-connector-waits

      - alert: OttlaConnectorSkipsRecords
        expr: max by (job, connector) (increase(ottla_connect_connector_bad_records_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} has met bad records."
          runbook_url: http://localhost:8080/docs/alerts.html#a-connector-skips-records

      - alert: OttlaSlotKeepsLog
        expr: max by (job, connector) (ottla_connect_connector_retained_bytes) > 2 ^ 30
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL keeps more than 1 GiB of its log for the connector {{ $labels.connector }}."
          runbook_url: http://localhost:8080/docs/alerts.html#a-replication-slot-keeps-much-log

      # Workers that are gone report nothing, so the range remembers that the job had some.
      - alert: OttlaConnectWithoutWorker
        expr: max by (job) (max_over_time(ottla_connect_active[1d])) unless max by (job) (ottla_connect_active) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No worker of {{ $labels.job }} is active, so no connector runs."
          runbook_url: http://localhost:8080/docs/alerts.html#no-connect-worker-is-active
