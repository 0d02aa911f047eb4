# Tests of alerts.yaml: promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a node of a cluster is lost, and the others take over its partitions
    interval: 15s
    input_series:
      - { series: 'up{job="caxton", instance="a"}', values: 1x200 }
      - { series: 'up{job="caxton", instance="b"}', values: 1x20 0x200 }
      - { series: 'caxton_ready{job="caxton", instance="a"}', values: 1x200 }
      - { series: 'caxton_ready{job="caxton", instance="b"}', values: 1x20 stale }
      - { series: 'caxton_cluster_leader{job="caxton", instance="a"}', values: 0x20 1x200 }
      - { series: 'caxton_cluster_leader{job="caxton", instance="b"}', values: 1x20 stale }
      - { series: 'caxton_cluster_nodes{job="caxton", instance="a"}', values: 2x20 1x200 }
      - { series: 'caxton_dead_letters{job="caxton", instance="a"}', values: 3x20 7x200 }
      - { series: 'caxton_dead_letters_added_total{job="caxton", instance="a"}', values: 3x200 }
    alert_rule_test:
      - { eval_time: 4m, alertname: CaxtonDown }
      - eval_time: 8m
        alertname: CaxtonDown
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: b }
            exp_annotations:
              summary: b does not answer
              description: Check its log. After a crash the service manager restarts the node. Nothing acknowledged is lost.
      - { eval_time: 8m, alertname: CaxtonNoLeader }
      - { eval_time: 8m, alertname: CaxtonNodeUnreachable }
      - { eval_time: 8m, alertname: CaxtonDeadLetters }
  - name: a message becomes a dead letter, and the disk fills up
    interval: 15s
    input_series:
      - {
          series: 'caxton_dead_letters_added_total{job="caxton", instance="a"}',
          values: 0x20 1x200,
        }
      - { series: 'caxton_storage_log_bytes{job="caxton", instance="a"}', values: 0+1x200 }
      - { series: 'caxton_storage_log_bytes_max{job="caxton", instance="a"}', values: 100x200 }
    alert_rule_test:
      - { eval_time: 4m, alertname: CaxtonDeadLetters }
      - eval_time: 7m
        alertname: CaxtonDeadLetters
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton, instance: a }
            exp_annotations:
              summary: New dead letters on a
              description: "'caxton dead-letter list' shows the messages and the reasons. Retry them when the cause is fixed."
      - { eval_time: 25m, alertname: CaxtonDeadLetters }
      - { eval_time: 30m, alertname: CaxtonDiskNearlyFull }
      - eval_time: 40m
        alertname: CaxtonDiskNearlyFull
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: a }
            exp_annotations:
              summary: a has used 160% of its space
              description: When it is full, new messages are refused with STORAGE_FULL. Free space on the file system, raise storage.sizeBytesMax, or release quarantined actors, which keep the log from being trimmed.
  - name: a is short of storage, b stays short of memory, and c has a short peak
    interval: 15s
    input_series:
      - { series: 'caxton_storage_scarce{job="caxton", instance="a"}', values: 0x40 1x200 }
      - { series: 'caxton_growth_refused{job="caxton", instance="a"}', values: 0x110 1x200 }
      - { series: 'caxton_memory_scarce{job="caxton", instance="b"}', values: 0x40 1x70 0 1x200 }
      - { series: 'caxton_memory_full{job="caxton", instance="b"}', values: 0x40 1x75 0 1x200 }
      - { series: 'caxton_memory_scarce{job="caxton", instance="c"}', values: 0x100 1x8 0x200 }
      - { series: 'caxton_memory_full{job="caxton", instance="c"}', values: 0x104 1x1 0x200 }
    alert_rule_test:
      - { eval_time: 25m, alertname: CaxtonGrowthRefused }
      - eval_time: 30m
        alertname: CaxtonStorageScarce
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: a }
            exp_annotations:
              summary: The storage of a is nearly full
              description: The node will refuse growth, and then all messages. 'caxton node status' says what is short. Delete data, or add space.
      - eval_time: 30m
        alertname: CaxtonGrowthRefused
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: a }
            exp_annotations:
              summary: a refuses growth
              description: Clients can't create actors, and their sends may be refused too. 'caxton node status' says whether storage or memory is short. Delete data, or add capacity.
      - eval_time: 30m
        alertname: CaxtonMemoryScarce
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton, instance: b }
            exp_annotations:
              summary: b stays near its memory limit
              description: It unloads actors early, and may refuse growth or all messages. Raise limits.memoryBytesMax, or add a node.
      - eval_time: 30m
        alertname: CaxtonMemoryFull
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: b }
            exp_annotations:
              summary: b has reached its memory limit
              description: New messages are refused with MEMORY_FULL. Raise limits.memoryBytesMax, add a node, or delete ephemeral actors, which never leave memory.
  - name: a message of a NATS client is refused
    interval: 15s
    input_series:
      - {
          series: 'caxton_nats_dead_letters_added_total{job="caxton", instance="a"}',
          values: 0x20 1x200,
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: CaxtonNatsDeadLetters }
      - eval_time: 7m
        alertname: CaxtonNatsDeadLetters
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton, instance: a }
            exp_annotations:
              summary: Messages of NATS clients or topics were refused on a
              description: The stream of refused messages has the newest ones, with the reasons. See docs/clients/nats.md.
      - { eval_time: 25m, alertname: CaxtonNatsDeadLetters }
  - name: a node is cut off, and the others take over its partitions
    interval: 1m
    input_series:
      - { series: 'caxton_cluster_nodes{job="caxton", instance="a"}', values: 3x4 2x30 }
      - { series: 'caxton_cluster_nodes{job="caxton", instance="b"}', values: 3x4 2x30 }
      - { series: 'caxton_cluster_nodes{job="caxton", instance="c"}', values: 3x4 1x30 }
      - {
          series: 'caxton_cluster_partitions_missing{job="caxton", instance="a"}',
          values: 0x4 5 0x30,
        }
      - {
          series: 'caxton_cluster_partitions_missing{job="caxton", instance="c"}',
          values: 0x4 11x30,
        }
      - {
          series: 'caxton_cluster_standbys_missing{job="caxton", instance="a"}',
          values: 0x4 10 4 0x30,
        }
      - { series: 'caxton_cluster_standbys_missing{job="caxton", instance="c"}', values: 0x4 11x30 }
      - {
          series: 'caxton_cluster_standby_lag_seconds{job="caxton", instance="a"}',
          values: 0.5x4 20 80 0.5x30,
        }
      - {
          series: 'caxton_cluster_standby_lag_seconds{job="caxton", instance="c"}',
          values: 0.5x4 0+60x30,
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: CaxtonNodeUnreachable }
      - eval_time: 8m
        alertname: CaxtonNodeUnreachable
        exp_alerts:
          - exp_labels: { severity: page, job: caxton }
            exp_annotations:
              summary: A node of caxton runs, but can't reach all other nodes
              description: It is the one with the lowest caxton_cluster_nodes. Check its connection to NATS, and that all nodes have the same storage.nats.cluster.
      - { eval_time: 5m, alertname: CaxtonPartitionsWithoutOwner }
      - { eval_time: 6m, alertname: CaxtonStandbyLags }
      - eval_time: 15m
        alertname: CaxtonStandbyLags
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton, instance: c }
            exp_annotations:
              summary: A standby on c is 10m 0s behind
              description: A takeover by this node would take longer. Look for 'could not follow a partition' in its log, and check its load and its connection to NATS.
      - { eval_time: 30m, alertname: CaxtonPartitionsWithoutOwner }
      - { eval_time: 30m, alertname: CaxtonStandbysMissing }
  - name: a standby finds a diverged state
    interval: 1m
    input_series:
      - { series: 'caxton_state_divergences_total{job="caxton", instance="a"}', values: 0x4 1x90 }
    alert_rule_test:
      - { eval_time: 4m, alertname: CaxtonStateDiverged }
      - eval_time: 6m
        alertname: CaxtonStateDiverged
        exp_alerts:
          - exp_labels: { severity: page, job: caxton, instance: a }
            exp_annotations:
              summary: A standby on a has recovered a state that differs from the owner's
              description: A restart or takeover may change data. The log line 'found a diverged state' names the partition. Make a backup, and report the line as a bug.
  - name: one node is left, and another one does not get through its start
    interval: 1m
    input_series:
      - { series: 'caxton_cluster_nodes{job="caxton", instance="a"}', values: 3x4 1x30 }
      - { series: 'caxton_cluster_nodes{job="caxton", instance="b"}', values: 3x4 0x30 }
      - {
          series: 'caxton_cluster_partitions_missing{job="caxton", instance="a"}',
          values: 0x4 11x30,
        }
      - { series: 'caxton_cluster_partitions_missing{job="caxton", instance="b"}', values: 0x35 }
      - { series: 'caxton_cluster_standbys_missing{job="caxton", instance="a"}', values: 0x4 16x30 }
      - { series: 'caxton_cluster_standbys_missing{job="caxton", instance="b"}', values: 0x35 }
    alert_rule_test:
      - eval_time: 7m
        alertname: CaxtonPartitionsWithoutOwner
        exp_alerts:
          - exp_labels: { severity: page, job: caxton }
            exp_annotations:
              summary: No node of caxton runs 11 of its partitions
              description: Calls to their actors wait or fail. 'caxton cluster status' shows the nodes. Start those that are missing. If all run, look for 'could not open a partition' in their logs.
      - { eval_time: 10m, alertname: CaxtonStandbysMissing }
      - { eval_time: 10m, alertname: CaxtonNodeUnreachable }
      - eval_time: 21m
        alertname: CaxtonStandbysMissing
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton }
            exp_annotations:
              summary: The cluster of caxton lacks 16 of its standbys
              description: A takeover without a standby must read the log first. The cluster needs one node more than cluster.standbys, not counting those that are drained or have a full disk. 'caxton cluster status' shows the nodes.
  - name: the cluster starts again, and later its leader changes every minute
    interval: 1m
    input_series:
      - { series: 'caxton_cluster_term{job="caxton", instance="a"}', values: 0x4 40x30 41+1x20 }
      - { series: 'caxton_cluster_term{job="caxton", instance="b"}', values: 0x9 40x25 41+1x20 }
    alert_rule_test:
      - { eval_time: 20m, alertname: CaxtonFrequentElections }
      - { eval_time: 40m, alertname: CaxtonFrequentElections }
      - eval_time: 50m
        alertname: CaxtonFrequentElections
        exp_alerts:
          - exp_labels: { severity: ticket, job: caxton }
            exp_annotations:
              summary: The cluster of caxton had more than 10 elections in 30 minutes
              description: Nodes stand still or lose their connection to NATS. Look for 'lost a node' in the logs, and at caxton_event_loop_lag_max_seconds for overloaded machines.
  - name: a build is throttled and killed, and the node waits for memory
    interval: 1m
    input_series:
      - { series: 'caxton_cgroup_oom_kills_total{instance="a", part="builds"}', values: 0x20 1x10 }
      - { series: 'caxton_cgroup_oom_kills_total{instance="a", part="total"}', values: 0x20 1x10 }
      - {
          series: 'caxton_cgroup_throttled_seconds_total{instance="a", part="builds"}',
          values: 0+30x30,
        }
      - {
          series: 'caxton_cgroup_pressure_seconds_total{instance="a", part="node", resource="memory"}',
          values: 0+12x30,
        }
    alert_rule_test:
      - { eval_time: 19m, alertname: CaxtonKilledForMemory }
      - { eval_time: 25m, alertname: CaxtonThrottled }
      - eval_time: 25m
        alertname: CaxtonKilledForMemory
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a, part: builds }
            exp_annotations:
              summary: The kernel has killed a process of builds on a for lack of memory
              description: "'caxton node status' shows the limits. Raise memoryBytesMax of this part below cgroup, or the memory of the service."
      - eval_time: 25m
        alertname: CaxtonMemoryPressure
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a, part: node, resource: memory }
            exp_annotations:
              summary: node on a waits for memory more than a tenth of the time
              description: The kernel may kill it next. Give the service more memory, or lower limits.memoryBytesMax.

  - name: the archive is down
    interval: 1m
    input_series:
      - { series: 'caxton_backup_end_age_seconds{instance="a"}', values: 20x10 80+60x20 }
    alert_rule_test:
      - { eval_time: 12m, alertname: CaxtonBackupBehind }
      - eval_time: 20m
        alertname: CaxtonBackupBehind
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: The archive lacks the last minutes of a
              description: A restore would lose them. 'caxton backup status' on this node shows the error.

  - name: a queue's program, which another node counts, falls behind and then stops
    interval: 1m
    input_series:
      - {
          series: 'caxton_tasks_waiting{instance="a", namespace="shop", queue="mail"}',
          values: 3x60,
        }
      - {
          series: 'caxton_task_oldest_waiting_seconds{instance="a", namespace="shop", queue="mail"}',
          values: 0+60x60,
        }
      - {
          series: 'caxton_task_programs{instance="a", namespace="shop", queue="mail"}',
          values: 0x60,
        }
      - {
          series: 'caxton_task_programs{instance="b", namespace="shop", queue="mail"}',
          values: 1x10 0 0 1x17 stale,
        }
    alert_rule_test:
      - { eval_time: 12m, alertname: CaxtonQueueUnserved }
      - { eval_time: 15m, alertname: CaxtonTasksWaitLong }
      - { eval_time: 25m, alertname: CaxtonQueueUnserved }
      - eval_time: 25m
        alertname: CaxtonTasksWaitLong
        exp_alerts:
          - exp_labels: { severity: ticket, namespace: shop, queue: mail }
            exp_annotations:
              summary: A task in shop/mail is over 15 minutes old, and still waits
              description: "'caxton task list' shows the tasks and their last errors. Fix the cause if they are retried. Otherwise add programs or slots."
      - { eval_time: 40m, alertname: CaxtonTasksWaitLong }
      - eval_time: 40m
        alertname: CaxtonQueueUnserved
        exp_alerts:
          - exp_labels: { severity: ticket, namespace: shop, queue: mail }
            exp_annotations:
              summary: Tasks wait in shop/mail, and no program serves it
              description: "'caxton task queues' shows the queue. Start its program, or check the program's namespace, queue name and permission tasks.serve."
