groups:
  - name: caxton
    rules:
      - alert: CaxtonDown
        expr: up{job="caxton"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Check its log. After a crash the service manager restarts the node. Nothing acknowledged is lost.
      - alert: CaxtonNotReady
        expr: caxton_ready == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} accepts no requests"
          description: "/readyz and 'caxton health' show the reasons."
      - alert: CaxtonNoLeader
        expr: sum by (job) (caxton_cluster_leader) == 0 and sum by (job) (caxton_cluster_nodes) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: The cluster of {{ $labels.job }} has no leader
          description: Partitions stay where they are, and nobody takes over those of a node that fails. 'caxton cluster status' shows the nodes. Start those that are missing.
      # A node that is cut off misses the partitions and standbys of all others, so these rules take the lowest value.
      # caxton_cluster_nodes is 0 on a node that has not joined yet.
      - alert: CaxtonPartitionsWithoutOwner
        expr: min by (job) (caxton_cluster_partitions_missing and caxton_cluster_nodes > 0) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: No node of {{ $labels.job }} runs {{ $value }} of its partitions
          description: Calls to their actors wait or fail. 'caxton cluster status' shows the nodes. Start those that are missing. If all run, look for 'could not open a partition' in their logs.
      - alert: CaxtonStandbysMissing
        expr: min by (job) (caxton_cluster_standbys_missing and caxton_cluster_nodes > 0) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: The cluster of {{ $labels.job }} lacks {{ $value }} of its standbys
          description: A takeover without a standby must read the log first. The cluster needs one node more than cluster.standbys, not counting those that are drained or have a full disk. 'caxton cluster status' shows the nodes.
      - alert: CaxtonStandbyLags
        expr: caxton_cluster_standby_lag_seconds > 10
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: A standby on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind
          description: A takeover by this node would take longer. Look for 'could not follow a partition' in its log, and check its load and its connection to NATS.
      - alert: CaxtonStateDiverged
        expr: increase(caxton_state_divergences_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: A standby on {{ $labels.instance }} has recovered a state that differs from the owner's
          description: A restart or takeover may change data. The log line 'found a diverged state' names the partition. Make a backup, and report the line as a bug.
      # Compares the nodes that see each other with those that answer Prometheus. CaxtonDown reports the others.
      - alert: CaxtonNodeUnreachable
        expr: min by (job) (caxton_cluster_nodes > 0) < count by (job) (caxton_cluster_nodes > 0)
        for: 2m
        labels: { severity: page }
        annotations:
          summary: A node of {{ $labels.job }} runs, but can't reach all other nodes
          description: It is the one with the lowest caxton_cluster_nodes. Check its connection to NATS, and that all nodes have the same storage.nats.cluster.
      # A few elections are normal: when a leader is restarted, and when a node becomes a voter.
      - alert: CaxtonFrequentElections
        expr: delta(max by (job) (caxton_cluster_term > 0)[30m:1m]) > 10
        labels: { severity: ticket }
        annotations:
          summary: The cluster of {{ $labels.job }} had more than 10 elections in 30 minutes
          description: Nodes stand still or lose their connection to NATS. Look for 'lost a node' in the logs, and at caxton_event_loop_lag_max_seconds for overloaded machines.
      - alert: CaxtonAgentSuspended
        expr: caxton_health{component="agents"} == 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: An agent on {{ $labels.instance }} is suspended
          description: "'caxton agent list' shows which one and why. 'caxton agent resume' resumes it; it then handles the messages that waited."
      - alert: CaxtonDiskNearlyFull
        expr: caxton_storage_log_bytes / caxton_storage_log_bytes_max > 0.85
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its space"
          description: When it is full, new messages are refused with STORAGE_FULL. Free space on the file system, raise storage.sizeBytesMax, or release quarantined actors, which keep the log from being trimmed.
      - alert: CaxtonStorageScarce
        expr: caxton_storage_scarce == 1
        for: 10m
        labels: { severity: page }
        annotations:
          summary: The storage of {{ $labels.instance }} is nearly full
          description: The node will refuse growth, and then all messages. 'caxton node status' says what is short. Delete data, or add space.
      # These rules use averages, because the node goes in and out of these states as it frees memory.
      - alert: CaxtonMemoryScarce
        expr: avg_over_time(caxton_memory_scarce[10m]) > 0.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} stays near its memory limit"
          description: It unloads actors early, and may refuse growth or all messages. Raise limits.memoryBytesMax, or add a node.
      - alert: CaxtonMemoryFull
        expr: avg_over_time(caxton_memory_full[5m]) > 0.25
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has reached its memory limit"
          description: New messages are refused with MEMORY_FULL. Raise limits.memoryBytesMax, add a node, or delete ephemeral actors, which never leave memory.
      - alert: CaxtonGrowthRefused
        expr: avg_over_time(caxton_growth_refused[5m]) > 0.25
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses growth"
          description: Clients can't create actors, and their sends may be refused too. 'caxton node status' says whether storage or memory is short. Delete data, or add capacity.
      - alert: CaxtonTurnsFail
        expr: rate(caxton_turns_failed_total[5m]) > 0.05 * rate(caxton_turns_total[5m]) and rate(caxton_turns_failed_total[5m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: More than 5 % of the turns on {{ $labels.instance }} fail
          description: "'caxton agent list' and 'caxton dead-letter list' show which agents fail."
      - alert: CaxtonDeadLetters
        expr: increase(caxton_dead_letters_added_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: New dead letters on {{ $labels.instance }}
          description: "'caxton dead-letter list' shows the messages and the reasons. Retry them when the cause is fixed."
      # Each node reports the tasks of its own partitions, and only one node counts a queue's programs.
      - alert: CaxtonQueueUnserved
        expr: sum by (job, namespace, queue) (caxton_tasks_waiting) > 0 unless sum by (job, namespace, queue) (caxton_task_programs) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Tasks wait in {{ $labels.namespace }}/{{ $labels.queue }}, and no program serves it
          description: "'caxton task queues' shows the queue. Start its program, or check the program's namespace, queue name and permission tasks.serve."
      - alert: CaxtonTasksWaitLong
        expr: max by (job, namespace, queue) (caxton_task_oldest_waiting_seconds) > 900 and sum by (job, namespace, queue) (caxton_task_programs) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: A task in {{ $labels.namespace }}/{{ $labels.queue }} is over 15 minutes old, and still waits
          description: "'caxton task list' shows the tasks and their last errors. Fix the cause if they are retried. Otherwise add programs or slots."
      - alert: CaxtonNatsDeadLetters
        expr: increase(caxton_nats_dead_letters_added_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: Messages of NATS clients or topics were refused on {{ $labels.instance }}
          description: The stream of refused messages has the newest ones, with the reasons. See docs/clients/nats.md.
      - alert: CaxtonFallsBehind
        expr: deriv(caxton_mailbox_messages[10m]) > 0 and caxton_mailbox_messages > 10000
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} waiting messages, and the number grows"
          description: When mailboxes are full, new messages are refused with MAILBOX_FULL.
      - alert: CaxtonSlowCommits
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(caxton_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: Commits on {{ $labels.instance }} take more than 250 ms
          description: The disk is slow, or another process uses it.
      - alert: CaxtonMessagesWait
        expr: histogram_quantile(0.99, sum by (le, agent, instance) (rate(caxton_agent_message_latency_seconds_bucket[10m]))) > 10
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: Messages to {{ $labels.agent }} on {{ $labels.instance }} take more than 10 s
          description: caxton_agent_turn_duration_seconds shows whether its turns are slow or too many. Slow turns are in the log.
      - alert: CaxtonVersionRolledBack
        expr: increase(caxton_rollout_events_total{event="rolled-back"}[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has rolled back a version of an agent"
          description: The log line 'rolled back a rollout' has the agent and the reason. The messages that failed are dead letters.
      - alert: CaxtonRatesDivided
        expr: caxton_rates_divided == 1
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} allows only its share of each rate"
          description: Redis is unavailable, or rates.redis.url is not set; 'caxton node status' says which. Clients that use few nodes are refused below their rate.
      - alert: CaxtonLogLost
        expr: increase(caxton_log_lines_dropped_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: Log lines of {{ $labels.instance }} are lost
          description: The disk behind standard error is full, or the process that reads it hangs. Nothing else is affected.
      - alert: CaxtonAgentLogLost
        expr: increase(caxton_agent_log_lines_lost_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: Log lines of agents on {{ $labels.instance }} are lost
          description: The disk is full or too slow; the server's log says which. Nothing else is affected.
      - alert: CaxtonKilledForMemory
        expr: increase(caxton_cgroup_oom_kills_total{part!="total"}[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: The kernel has killed a process of {{ $labels.part }} on {{ $labels.instance }} for lack of memory
          description: "'caxton node status' shows the limits. Raise memoryBytesMax of this part below cgroup, or the memory of the service."
      - alert: CaxtonMemoryPressure
        expr: rate(caxton_cgroup_pressure_seconds_total{part=~"node|nats", resource="memory"}[5m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.part }} on {{ $labels.instance }} waits for memory more than a tenth of the time"
          description: The kernel may kill it next. Give the service more memory, or lower limits.memoryBytesMax.
      - alert: CaxtonThrottled
        expr: rate(caxton_cgroup_throttled_seconds_total{part!="builds"}[5m]) > 0.25
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.part }} on {{ $labels.instance }} is stopped at its limit of cores"
          description: Calls take longer. Raise CPUQuota of the service or coresMax of this part below cgroup, or add a node.
      - alert: CaxtonAuditFailing
        expr: max by (instance) (caxton_audit_failing) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} can't store audit records"
          description: It refuses changes, and loses the waiting records if it stops. The log line 'failed to store audit records' has the reason.
      - alert: CaxtonAuditEvicts
        expr: increase(caxton_audit_evicted_total{kind=~"changes|refusals"}[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} deletes audit records of {{ $labels.kind }} before audit.keepMs"
          description: Raise audit.bytesMax, or look for a flood with 'caxton audit list'.
      - alert: CaxtonBackupBehind
        expr: caxton_backup_end_age_seconds > 360
        for: 2m
        labels: { severity: page }
        annotations:
          summary: The archive lacks the last minutes of {{ $labels.instance }}
          description: A restore would lose them. 'caxton backup status' on this node shows the error.
      - alert: CaxtonBackupFailing
        expr: caxton_backup_failing > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} can't upload to the archive, or expire it"
          description: "'caxton backup status' on this node shows the error."
      - alert: CaxtonBackupGap
        expr: increase(caxton_backup_gaps_total[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has trimmed its log before it was archived"
          description: "'caxton backup status' lists the times that can't be restored. Raise storage.sizeBytesMax to outlast longer outages."
