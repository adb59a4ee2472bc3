# For each alert, one case that fires and one that must not. A series has one value a minute.
#   promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: "OttlaBrokerAway fires: a broker stays down"
    interval: 1m
    input_series:
      - {series: 'up{job="ottla", instance="a"}', values: '1 0x5'}
      - {series: 'up{job="ottla", instance="b"}', values: '1x6'}
    alert_rule_test:
      - alertname: OttlaBrokerAway
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: warning}
            exp_annotations:
              summary: Broker a does not answer Prometheus.
              runbook_url: http://localhost:8080/docs/alerts.html#a-broker-is-away
  - name: "OttlaBrokerAway is quiet: a broker restarts, and another program is down"
    interval: 1m
    input_series:
      - {series: 'up{job="ottla", instance="a"}', values: '1 1 1 0 1'}
      - {series: 'up{job="node", instance="n"}', values: '0x5'}
    alert_rule_test: [{alertname: OttlaBrokerAway, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaBrokerFenced fires: a broker stays fenced"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="ottla", instance="a"}', values: '0 1x9'}
    alert_rule_test:
      - alertname: OttlaBrokerFenced
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: The controller of ottla receives no heartbeats from 1 broker(s).
              runbook_url: http://localhost:8080/docs/alerts.html#a-broker-is-fenced
  - name: "OttlaBrokerFenced is quiet: a broker is fenced for three minutes"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="ottla", instance="a"}', values: '0 1 1 1 0x5'}
    alert_rule_test: [{alertname: OttlaBrokerFenced, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaNoController fires: the only broker that runs wins no election"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="a"}', values: '1 0x5'}
    alert_rule_test:
      - alertname: OttlaNoController
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: ottla, severity: critical}
            exp_annotations:
              summary: ottla has no active controller.
              runbook_url: http://localhost:8080/docs/alerts.html#the-cluster-has-no-controller
  - name: "OttlaNoController is quiet: another broker takes over"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="a"}', values: '1 0x5'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="b"}', values: '0 1x5'}
    alert_rule_test: [{alertname: OttlaNoController, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaPartitionWithoutLeader fires: the controller knows no leader for two partitions"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="ottla", instance="a"}', values: '0 2x5'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="a"}', values: '1x6'}
    alert_rule_test:
      - alertname: OttlaPartitionWithoutLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: ottla, severity: critical}
            exp_annotations:
              summary: 2 partition(s) of ottla have no leader.
              runbook_url: http://localhost:8080/docs/alerts.html#a-partition-has-no-leader
  - name: "OttlaPartitionWithoutLeader is quiet: only a disconnected broker knows no leaders"
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="ottla", instance="a"}', values: '0x6'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="a"}', values: '1x6'}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="ottla", instance="b"}', values: '9x6'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla", instance="b"}', values: '0x6'}
    alert_rule_test: [{alertname: OttlaPartitionWithoutLeader, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaUnderReplicated fires: a replica stays out of sync while the leader changes"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="ottla", instance="a"}', values: '0 4 4 4 0x6'}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="ottla", instance="b"}', values: '0 0 0 0 4x6'}
    alert_rule_test:
      - alertname: OttlaUnderReplicated
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: 4 partition(s) of ottla have a replica out of sync.
              runbook_url: http://localhost:8080/docs/alerts.html#a-partition-is-under-replicated
  - name: "OttlaUnderReplicated is quiet: a replica catches up within five minutes"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="ottla", instance="a"}', values: '0 4 4 3 1 0x5'}
    alert_rule_test: [{alertname: OttlaUnderReplicated, eval_time: 4m, exp_alerts: []}]

  - name: "OttlaUnderMinInSync fires: a partition stays below min.insync.replicas"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="ottla", instance="a"}', values: '0 1x5'}
    alert_rule_test:
      - alertname: OttlaUnderMinInSync
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: ottla, severity: critical}
            exp_annotations:
              summary: 1 partition(s) of ottla refuse records with acks=all.
              runbook_url: http://localhost:8080/docs/alerts.html#a-partition-has-too-few-in-sync-replicas
  - name: "OttlaUnderMinInSync is quiet: a partition is below it for a moment"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="ottla", instance="a"}', values: '0 0 0 1 0'}
    alert_rule_test: [{alertname: OttlaUnderMinInSync, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaElectionsFlapping fires: there are two elections every minute"
    interval: 1m
    input_series:
      - {series: 'ottla_raft_elections_won_total{job="ottla", instance="a"}', values: '0+2x30'}
      - {series: 'kafka_controller_kafkacontroller_globalpartitioncount{job="ottla", instance="a"}', values: '50x30'}
    alert_rule_test:
      - alertname: OttlaElectionsFlapping
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: Partitions of ottla have elected new leaders again and again for 15 minutes.
              runbook_url: http://localhost:8080/docs/alerts.html#leaders-change-again-and-again
  - name: "OttlaElectionsFlapping is quiet: a broker restarts while clients create topics"
    interval: 1m
    input_series:
      - {series: 'ottla_raft_elections_won_total{job="ottla", instance="a"}', values: '0+6x20 226+6x9'}
      - {series: 'kafka_controller_kafkacontroller_globalpartitioncount{job="ottla", instance="a"}', values: '50+6x30'}
    alert_rule_test: [{alertname: OttlaElectionsFlapping, eval_time: 25m, exp_alerts: []}]

  - name: "OttlaDiskFull fires: the broker refuses records"
    interval: 1m
    input_series:
      - {series: 'ottla_disk_full{job="ottla", instance="a"}', values: '0 1'}
    alert_rule_test:
      - alertname: OttlaDiskFull
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: critical}
            exp_annotations:
              summary: Broker a refuses records, because a volume is full.
              runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-full
  - name: "OttlaDiskFull is quiet: the volume has room again"
    interval: 1m
    input_series:
      - {series: 'ottla_disk_full{job="ottla", instance="a"}', values: '1 0'}
    alert_rule_test: [{alertname: OttlaDiskFull, eval_time: 1m, exp_alerts: []}]

  - name: "OttlaDiskFullSoon fires: 300 GB shrink by 1 GB a minute"
    interval: 1m
    input_series:
      - {series: 'ottla_disk_free_bytes{job="ottla", instance="a", folder="/data"}', values: '300e9-1e9x90'}
    alert_rule_test:
      - alertname: OttlaDiskFullSoon
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, folder: /data, severity: warning}
            exp_annotations:
              summary: The volume of /data on a is full within four hours.
              runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-full-within-four-hours
  - name: "OttlaDiskFullSoon is quiet: retention frees the space that producers fill"
    interval: 1m
    input_series:
      - {series: 'ottla_disk_free_bytes{job="ottla", instance="a", folder="/data"}', values: '100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9 100e9-1e9x9'}
    alert_rule_test: [{alertname: OttlaDiskFullSoon, eval_time: 89m, exp_alerts: []}]

  - name: "OttlaFlushSlow fires: one fsync in ten is slow"
    interval: 1m
    input_series:
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="0.262144"}', values: '0+900x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="0.524288"}', values: '0+900x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="1.048576"}', values: '0+1000x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="+Inf"}', values: '0+1000x30'}
    alert_rule_test:
      - alertname: OttlaFlushSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: warning}
            exp_annotations:
              summary: On broker a, one fsync in a hundred takes more than half a second.
              runbook_url: http://localhost:8080/docs/alerts.html#a-disk-is-slow
  - name: "OttlaFlushSlow is quiet: one fsync in a thousand is slow"
    interval: 1m
    input_series:
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="0.262144"}', values: '0+999x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="0.524288"}', values: '0+999x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="1.048576"}', values: '0+1000x30'}
      - {series: 'ottla_log_flush_seconds_bucket{job="ottla", instance="a", le="+Inf"}', values: '0+1000x30'}
    alert_rule_test: [{alertname: OttlaFlushSlow, eval_time: 20m, exp_alerts: []}]

  - name: "OttlaFolderFailed fires: a folder is offline"
    interval: 1m
    input_series:
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="ottla", instance="a"}', values: '0 1'}
    alert_rule_test:
      - alertname: OttlaFolderFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: critical}
            exp_annotations:
              summary: Broker a has a data folder that is offline.
              runbook_url: http://localhost:8080/docs/alerts.html#a-data-folder-has-failed
  - name: "OttlaFolderFailed is quiet: the folder is back"
    interval: 1m
    input_series:
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="ottla", instance="a"}', values: '1 0'}
    alert_rule_test: [{alertname: OttlaFolderFailed, eval_time: 1m, exp_alerts: []}]

  - name: "OttlaDamageFound fires: the broker reports damage and stops again"
    interval: 1m
    input_series:
      - {series: 'ottla_damage_found{job="ottla", instance="a"}', values: '0 _ 1 stale'}
    alert_rule_test:
      - alertname: OttlaDamageFound
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: critical}
            exp_annotations:
              summary: Broker a has found damaged records on its disk.
              runbook_url: http://localhost:8080/docs/alerts.html#a-broker-has-found-damaged-records
  - name: "OttlaDamageFound is quiet: the broker runs with an empty folder"
    interval: 1m
    input_series:
      - {series: 'ottla_damage_found{job="ottla", instance="a"}', values: '1 stale _ 0'}
    alert_rule_test: [{alertname: OttlaDamageFound, eval_time: 3m, exp_alerts: []}]

  - name: "OttlaDiskDamagesFiles fires: the start has found damage"
    interval: 1m
    input_series:
      - {series: 'ottla_damaged_places_total{job="ottla", instance="a"}', values: '2x400'}
    alert_rule_test:
      - alertname: OttlaDiskDamagesFiles
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: warning}
            exp_annotations:
              summary: Broker a has found damage in its files.
              runbook_url: http://localhost:8080/docs/alerts.html#a-disk-damages-files
  - name: "OttlaDiskDamagesFiles is quiet: the damage is old"
    interval: 1m
    input_series:
      - {series: 'ottla_damaged_places_total{job="ottla", instance="a"}', values: '2x400'}
    alert_rule_test: [{alertname: OttlaDiskDamagesFiles, eval_time: 390m, exp_alerts: []}]

  - name: "OttlaRepairStuck fires: a replica waits for another one"
    interval: 1m
    input_series:
      - {series: 'ottla_damaged_replicas{job="ottla", instance="a"}', values: '1x30'}
      - {series: 'ottla_damaged_replicas_lost{job="ottla", instance="a"}', values: '0x30'}
    alert_rule_test:
      - alertname: OttlaRepairStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: warning}
            exp_annotations:
              summary: Broker a has a replica that stays damaged.
              runbook_url: http://localhost:8080/docs/alerts.html#a-repair-does-not-end
  - name: "OttlaRepairStuck is quiet: the repair ends"
    interval: 1m
    input_series:
      - {series: 'ottla_damaged_replicas{job="ottla", instance="a"}', values: '1x10 0x20'}
      - {series: 'ottla_damaged_replicas_lost{job="ottla", instance="a"}', values: '0x30'}
    alert_rule_test: [{alertname: OttlaRepairStuck, eval_time: 20m, exp_alerts: []}]

  - name: "OttlaLagRising fires: a group stops, and its coordinator moves"
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="a", consumergroup="billing", topic="orders", partition="0"}', values: '0+60x8 stale'}
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="b", consumergroup="billing", topic="orders", partition="0"}', values: '_x9 540+60x9'}
    alert_rule_test:
      - alertname: OttlaLagRising
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: ottla, consumergroup: billing, topic: orders, severity: warning}
            exp_annotations:
              summary: Group billing is more than five minutes behind in orders, and its lag rises.
              runbook_url: http://localhost:8080/docs/alerts.html#a-group-falls-behind
  - name: "OttlaLagRising is quiet: one group catches up, one keeps its distance, one has a short lag, and one is internal"
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="a", consumergroup="import", topic="orders", partition="0"}', values: '9000-100x20'}
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="a", consumergroup="delayed", topic="orders", partition="0"}', values: '600+1x20'}
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="a", consumergroup="billing", topic="orders", partition="0"}', values: '0+10x20'}
      - {series: 'kafka_consumergroup_lag_seconds{job="ottla", instance="a", consumergroup="_ottla-sql-a-commands-check", topic="_ottla-sql-a-commands", partition="0"}', values: '0+60x20'}
    alert_rule_test: [{alertname: OttlaLagRising, eval_time: 20m, exp_alerts: []}]

  - name: "OttlaQueueFallsBehind fires: the oldest record stays"
    interval: 1m
    input_series:
      - {series: 'ottla_share_group_lag_seconds{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '0+60x15'}
    alert_rule_test:
      - alertname: OttlaQueueFallsBehind
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: ottla, group: workers, topic: jobs, severity: warning}
            exp_annotations:
              summary: Share group workers has a record in jobs that is unfinished after five minutes.
              runbook_url: http://localhost:8080/docs/alerts.html#a-queue-falls-behind
  - name: "OttlaQueueFallsBehind is quiet: the workers catch up"
    interval: 1m
    input_series:
      - {series: 'ottla_share_group_lag_seconds{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '0+60x7 0x7'}
    alert_rule_test: [{alertname: OttlaQueueFallsBehind, eval_time: 7m, exp_alerts: []}]

  - name: "OttlaDeadLettersStuck fires: the letters stay"
    interval: 1m
    input_series:
      - {series: 'ottla_share_group_pending_dead_letters{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '0 3x14'}
      - {series: 'ottla_share_group_start_offset{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '7x15'}
    alert_rule_test:
      - alertname: OttlaDeadLettersStuck
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: ottla, group: workers, topic: jobs, partition: "0", severity: warning}
            exp_annotations:
              summary: The brokers can't write the dead letters of share group workers from jobs.
              runbook_url: http://localhost:8080/docs/alerts.html#dead-letters-are-stuck
  - name: "OttlaDeadLettersStuck is quiet: a busy group always has some letters on their way"
    interval: 1m
    input_series:
      - {series: 'ottla_share_group_pending_dead_letters{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '3x15'}
      - {series: 'ottla_share_group_start_offset{job="ottla", instance="a", group="workers", topic="jobs", partition="0"}', values: '7+100x15'}
    alert_rule_test: [{alertname: OttlaDeadLettersStuck, eval_time: 12m, exp_alerts: []}]

  - name: "OttlaTransactionHangs fires: a transaction stays open"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="ottla", instance="a"}', values: '0 1x9'}
    alert_rule_test:
      - alertname: OttlaTransactionHangs
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: Consumers with read_committed wait in 1 partition(s) of ottla.
              runbook_url: http://localhost:8080/docs/alerts.html#a-transaction-hangs
  - name: "OttlaTransactionHangs is quiet: a coordinator ends it"
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="ottla", instance="a"}', values: '0 1 1 0x6'}
    alert_rule_test: [{alertname: OttlaTransactionHangs, eval_time: 2m, exp_alerts: []}]

  - name: "OttlaRemoteStoreFails fires: the bucket stays away"
    interval: 1m
    input_series:
      - {series: 'ottla_remote_store_failing{job="ottla", instance="a"}', values: '0 1x7'}
      - {series: 'ottla_remote_partitions_full{job="ottla", instance="a"}', values: '0x8'}
    alert_rule_test:
      - alertname: OttlaRemoteStoreFails
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: warning}
            exp_annotations:
              summary: a can't use its remote store, so tiered topics grow on disk.
              runbook_url: http://localhost:8080/docs/alerts.html#the-remote-store-fails
  - name: "OttlaRemoteStoreFails is quiet: two short outages"
    interval: 1m
    input_series:
      - {series: 'ottla_remote_store_failing{job="ottla", instance="a"}', values: '0 1 1 1 0 1 1 1'}
      - {series: 'ottla_remote_partitions_full{job="ottla", instance="a"}', values: '0x8'}
    alert_rule_test: [{alertname: OttlaRemoteStoreFails, eval_time: 7m, exp_alerts: []}]

  - name: "OttlaRemoteObjectDamaged fires: a read meets damage"
    interval: 1m
    input_series:
      - {series: 'ottla_remote_damaged_reads_total{job="ottla", instance="a"}', values: '0 0 1 1'}
    alert_rule_test:
      - alertname: OttlaRemoteObjectDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, severity: critical}
            exp_annotations:
              summary: a has found a remote object damaged or missing.
              runbook_url: http://localhost:8080/docs/alerts.html#a-remote-object-is-damaged
  - name: "OttlaRemoteObjectDamaged is quiet: the object is back"
    interval: 1m
    input_series:
      - {series: 'ottla_remote_damaged_reads_total{job="ottla", instance="a"}', values: '0 3x20'}
    alert_rule_test: [{alertname: OttlaRemoteObjectDamaged, eval_time: 20m, exp_alerts: []}]

  - name: "OttlaCertificateExpires fires: 13 days are left"
    interval: 1m
    input_series:
      - {series: 'ottla_tls_certificate_expiry_timestamp_seconds{job="ottla", instance="a", listener="SSL"}', values: '1123200x2'}
    alert_rule_test:
      - alertname: OttlaCertificateExpires
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: ottla, instance: a, listener: SSL, severity: warning}
            exp_annotations:
              summary: The certificate of listener SSL on a expires within 14 days.
              runbook_url: http://localhost:8080/docs/alerts.html#a-certificate-expires
  - name: "OttlaCertificateExpires is quiet: 15 days are left"
    interval: 1m
    input_series:
      - {series: 'ottla_tls_certificate_expiry_timestamp_seconds{job="ottla", instance="a", listener="SSL"}', values: '1296000x2'}
    alert_rule_test: [{alertname: OttlaCertificateExpires, eval_time: 1m, exp_alerts: []}]

  - name: "OttlaControllerOpen fires: two brokers see the same open controller"
    interval: 1m
    input_series:
      - {series: 'ottla_open_controllers{job="ottla", instance="a"}', values: '1x2'}
      - {series: 'ottla_open_controllers{job="ottla", instance="b"}', values: '1x2'}
    alert_rule_test:
      - alertname: OttlaControllerOpen
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: ottla checks its clients, but a controller admits any broker. Set ottla.cluster.secret on all nodes.
              runbook_url: http://localhost:8080/docs/alerts.html#a-controller-admits-any-broker
  - name: "OttlaControllerOpen is quiet: the nodes have got a secret"
    interval: 1m
    input_series:
      - {series: 'ottla_open_controllers{job="ottla", instance="a"}', values: '1 0x2'}
    alert_rule_test: [{alertname: OttlaControllerOpen, eval_time: 2m, exp_alerts: []}]

  - name: "OttlaBackupOld fires: the job has stopped, and no broker has its time any more"
    interval: 1m
    input_series:
      - {series: 'ottla_backup_timestamp_seconds{job="ottla", instance="a", backup="nightly"}', values: '60x10'}
    alert_rule_test:
      - alertname: OttlaBackupOld
        eval_time: 28h
        exp_alerts:
          - exp_labels: {job: ottla, backup: nightly, severity: warning}
            exp_annotations:
              summary: The job nightly has made no good backup of ottla for more than 26 hours.
              runbook_url: http://localhost:8080/docs/alerts.html#the-last-backup-is-old
  - name: "OttlaBackupOld is quiet: another broker has the time of a later backup"
    interval: 1h
    input_series:
      - {series: 'ottla_backup_timestamp_seconds{job="ottla", instance="a", backup="nightly"}', values: '60x10'}
      - {series: 'ottla_backup_timestamp_seconds{job="ottla", instance="b", backup="nightly"}', values: '_x11 60x12 86400x4'}
    alert_rule_test: [{alertname: OttlaBackupOld, eval_time: 28h, exp_alerts: []}]

  - name: "OttlaStandbyBehind fires: the command has stopped, and the metric moves to another broker"
    interval: 1m
    input_series:
      - {series: 'ottla_standby_lag_seconds{job="ottla", instance="a"}', values: '1+60x3 stale'}
      - {series: 'ottla_standby_lag_seconds{job="ottla", instance="b"}', values: '_x5 301+60x3'}
      - {series: 'ottla_standby_lag_seconds{job="ottla-other", instance="c"}', values: '1x8'}
    alert_rule_test:
      - alertname: OttlaStandbyBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: ottla, severity: warning}
            exp_annotations:
              summary: The standby ottla is more than a minute behind its source.
              runbook_url: http://localhost:8080/docs/alerts.html#a-standby-is-behind
  - name: "OttlaStandbyBehind is quiet: one standby has a short pause, and another one is promoted"
    interval: 1m
    input_series:
      - {series: 'ottla_standby_lag_seconds{job="ottla", instance="a"}', values: '1x8 61+60x3'}
      - {series: 'ottla_standby_lag_seconds{job="ottla-promoted", instance="b"}', values: '1+60x9 stale'}
    alert_rule_test: [{alertname: OttlaStandbyBehind, eval_time: 12m, exp_alerts: []}]

  - name: "OttlaSqlQueryStopped fires: the error stays"
    interval: 1m
    input_series:
      - {series: 'ottla_sql_query_state{job="sql", instance="a", query="CSAS_A_1", state="ERROR"}', values: '0 1x4'}
    alert_rule_test:
      - alertname: OttlaSqlQueryStopped
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: sql, query: CSAS_A_1, severity: critical}
            exp_annotations:
              summary: The SQL query CSAS_A_1 has an error, and writes no results.
              runbook_url: http://localhost:8080/docs/alerts.html#a-sql-query-has-stopped
  - name: "OttlaSqlQueryStopped fires: the author of a query has lost a right"
    interval: 1m
    input_series:
      - {series: 'ottla_sql_query_state{job="sql", instance="a", query="CSAS_A_1", state="ERROR"}', values: '0x5'}
      - {series: 'ottla_sql_query_lacks_rights{job="sql", instance="a", query="CSAS_A_1"}', values: '1x5'}
    alert_rule_test:
      - alertname: OttlaSqlQueryStopped
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: sql, query: CSAS_A_1, severity: critical}
            exp_annotations:
              summary: The SQL query CSAS_A_1 has an error, and writes no results.
              runbook_url: http://localhost:8080/docs/alerts.html#a-sql-query-has-stopped
  - name: "OttlaSqlQueryStopped is quiet: one query has a short error, and a user has paused another"
    interval: 1m
    input_series:
      - {series: 'ottla_sql_query_state{job="sql", instance="a", query="CSAS_A_1", state="ERROR"}', values: '0 0 0 1 1 0'}
      - {series: 'ottla_sql_query_state{job="sql", instance="a", query="CSAS_B_2", state="PAUSED"}', values: '1x5'}
    alert_rule_test: [{alertname: OttlaSqlQueryStopped, eval_time: 4m, exp_alerts: []}]

  - name: "OttlaConnectorFailed fires: the failure stays"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_state{job="connect", instance="a", connector="shop", state="FAILED"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: OttlaConnectorFailed
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, connector: shop, severity: critical}
            exp_annotations:
              summary: The connector shop has failed, or lacks a right.
              runbook_url: http://localhost:8080/docs/alerts.html#a-connector-has-failed
  - name: "OttlaConnectorFailed fires: its author has lost a right"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_state{job="connect", instance="a", connector="shop", state="FAILED"}', values: '0x20'}
      - {series: 'ottla_connect_connector_lacks_rights{job="connect", instance="a", connector="shop"}', values: '1x20'}
    alert_rule_test:
      - alertname: OttlaConnectorFailed
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, connector: shop, severity: critical}
            exp_annotations:
              summary: The connector shop has failed, or lacks a right.
              runbook_url: http://localhost:8080/docs/alerts.html#a-connector-has-failed
  - name: "OttlaConnectorFailed is quiet: a user has paused it"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_state{job="connect", instance="a", connector="shop", state="PAUSED"}', values: '1x20'}
      - {series: 'ottla_connect_connector_state{job="connect", instance="a", connector="shop", state="FAILED"}', values: '0x20'}
    alert_rule_test: [{alertname: OttlaConnectorFailed, eval_time: 16m, exp_alerts: []}]

  - name: "OttlaConnectorWaits fires: the outage outlasts a change of workers"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_waiting{job="connect", instance="a", connector="shop"}', values: '0x8 1x4 stale'}
      - {series: 'ottla_connect_connector_waiting{job="connect", instance="b", connector="shop"}', values: '_x14 1x5'}
    alert_rule_test:
      - alertname: OttlaConnectorWaits
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, connector: shop, severity: critical}
            exp_annotations:
              summary: The connector shop has waited for another system for five minutes.
              runbook_url: http://localhost:8080/docs/alerts.html#a-connector-waits
  - name: "OttlaConnectorWaits is quiet: a database restarts"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_waiting{job="connect", instance="a", connector="shop"}', values: '0x13 1x3 0'}
    alert_rule_test: [{alertname: OttlaConnectorWaits, eval_time: 16m, exp_alerts: []}]

  - name: "OttlaConnectorSkipsRecords fires: a new bad record"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_bad_records_total{job="connect", instance="a", connector="shop"}', values: '0x10 1x10'}
    alert_rule_test:
      - alertname: OttlaConnectorSkipsRecords
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, connector: shop, severity: warning}
            exp_annotations:
              summary: The connector shop has met bad records.
              runbook_url: http://localhost:8080/docs/alerts.html#a-connector-skips-records
  - name: "OttlaConnectorSkipsRecords is quiet: old bad records"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_bad_records_total{job="connect", instance="a", connector="shop"}', values: '7x20'}
    alert_rule_test: [{alertname: OttlaConnectorSkipsRecords, eval_time: 16m, exp_alerts: []}]

  - name: "OttlaSlotKeepsLog fires: the log grows"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_retained_bytes{job="connect", instance="a", connector="shop"}', values: '2000000000+1000x20'}
    alert_rule_test:
      - alertname: OttlaSlotKeepsLog
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, connector: shop, severity: warning}
            exp_annotations:
              summary: PostgreSQL keeps more than 1 GiB of its log for the connector shop.
              runbook_url: http://localhost:8080/docs/alerts.html#a-replication-slot-keeps-much-log
  - name: "OttlaSlotKeepsLog is quiet: one large transaction"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_connector_retained_bytes{job="connect", instance="a", connector="shop"}', values: '0x10 2000000000x7 0'}
    alert_rule_test: [{alertname: OttlaSlotKeepsLog, eval_time: 16m, exp_alerts: []}]

  - name: "OttlaConnectWithoutWorker fires: the only worker is gone"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_active{job="connect", instance="a"}', values: '1x5 stale'}
    alert_rule_test:
      - alertname: OttlaConnectWithoutWorker
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: connect, severity: critical}
            exp_annotations:
              summary: No worker of connect is active, so no connector runs.
              runbook_url: http://localhost:8080/docs/alerts.html#no-connect-worker-is-active
  - name: "OttlaConnectWithoutWorker is quiet: the standby takes over"
    interval: 1m
    input_series:
      - {series: 'ottla_connect_active{job="connect", instance="a"}', values: '1x5 stale'}
      - {series: 'ottla_connect_active{job="connect", instance="b"}', values: '0x6 1x20'}
    alert_rule_test: [{alertname: OttlaConnectWithoutWorker, eval_time: 16m, exp_alerts: []}]
