# Prometheus alert rules for RaRegistry. Use one scrape job for each cluster.
# RaregistryMemberDown needs "raregistry" in the name of the job.
groups:
  - name: raregistry
    rules:
      - alert: RaregistryNoLeader
        # A cluster that is down has no metrics. Its job is recognized by its name, or by the
        # metrics of the last day. absent() covers a Prometheus that finds no cluster at all.
        expr: |
          max by (job) (raregistry_has_leader) == 0
          or max by (job) (up{job=~".*raregistry.*"}) == 0
          or (
            max by (job) (up)
            and on (job) last_over_time(raregistry_build_info[1d])
            unless on (job) raregistry_has_leader
          )
          or on () absent(raregistry_has_leader)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "The cluster has no leader, so no name can be registered"
          action: "Start the nodes that are down; a majority of the voters must be running"
      - alert: RaregistryMemberDown
        expr: up{job=~".*raregistry.*"} == 0
        for: 1m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          action: "Run systemctl status raregistry, and look up the exit code in docs/reference/troubleshooting.md"
      - alert: RaregistryOneFailureFromStop
        # voters_missing excludes healthy clusters of one or two nodes, whose margin is always 0.
        # Only the leader notices a follower that hangs. The second part needs no leader's metrics.
        expr: |
          max by (job) (raregistry_quorum_margin == 0 and raregistry_voters_missing > 0 and raregistry_leader == 1)
          or (max by (job) (raregistry_quorum_margin) == 0 and min by (job) (raregistry_voters_missing) > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The cluster will lose its majority if one more voter fails"
          action: "Restart or replace the voter that is down"
      - alert: RaregistryMemberStuck
        expr: raregistry_stuck == 1
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has made no progress for 30 s"
          action: "Restart the node"
      - alert: RaregistryMemberCutOff
        expr: |
          raregistry_has_leader == 0 and on (job) max by (job) (raregistry_has_leader) == 1
          unless raregistry_stuck == 1
        for: 30s
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the leader, although other nodes can"
          action: "Check the node's network and its diagnostic log"
      - alert: RaregistryLeaderChanges
        expr: max by (job) (increase(raregistry_leader_changes_total[15m])) > 4
        labels: {severity: warn}
        annotations:
          summary: "The leader has changed more than four times in 15 minutes"
          action: "Check the nodes for slow disk syncs, CPU overload and network problems"
      - alert: RaregistryRestarts
        # Other programs export this metric too. An upgrade and its rollback are two restarts.
        expr: |
          changes(process_start_time_seconds[15m]) > 2
          and on (job, instance) last_over_time(raregistry_build_info[15m])
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has restarted at least three times in 15 minutes"
          action: "Read the node's diagnostic log, and look up the exit code in docs/reference/troubleshooting.md"
      - alert: RaregistryDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(raregistry_log_sync_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "The 99th percentile of disk syncs on {{ $labels.instance }} is over 100 ms"
          action: "Move the data directory to a faster or less busy disk"
      - alert: RaregistryDiskFull
        expr: raregistry_disk_room == 0 or (raregistry_disk_room == 1 unless raregistry_memory_full == 1)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          action: "Free disk space; the node resumes automatically"
      - alert: RaregistryDiskFilling
        # predict_linear extrapolates from as few as two samples, so one large write can satisfy
        # it for minutes. The trend must last, and the free space must be small.
        expr: predict_linear(raregistry_disk_free_bytes[6h], 86400) < 0 and raregistry_disk_free_bytes < 20e9
        for: 1h
        labels: {severity: warn}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          action: "Free disk space, or enlarge the disk"
      - alert: RaregistryMemoryFull
        expr: max by (job) (raregistry_memory_full) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The cluster has reached its memory limit, and refuses new names"
          action: "Remove names, or give every voter more memory"
      - alert: RaregistryRecordsFull
        expr: max by (job) (raregistry_records_full) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The cluster is near its memory limit, so records and actor states cannot grow"
          action: "Delete records, or give every voter more memory"
      - alert: RaregistryMessagesParked
        expr: max by (job, type) (raregistry_messages_parked) > 0
        for: 1m
        labels: {severity: warn}
        annotations:
          summary: "Messages for the actor type {{ $labels.type }} repeatedly crashed or lost their hosts"
          action: "Run registryctl messages list TYPE --failing; fix the handler and retry them, or discard them"
      - alert: RaregistryMessagesFailing
        # Each retry restarts the longest wait, so RaregistryMessagesWaiting misses these messages.
        expr: max by (job, type) (raregistry_messages_failing) > 0
        for: 30m
        labels: {severity: warn}
        annotations:
          summary: "Messages for the actor type {{ $labels.type }} have been failing for 30 minutes"
          action: "Run registryctl messages list TYPE --failing, which shows the errors"
      - alert: RaregistryMessagesWaiting
        # A node that is cut off still has messages that ran long ago.
        expr: max by (job, type) (raregistry_message_longest_wait_seconds and on (job, instance) raregistry_leader == 1) > 300
        for: 1m
        labels: {severity: warn}
        annotations:
          summary: "A due message for the actor type {{ $labels.type }} has waited more than 5 minutes"
          action: "Run registryctl messages list TYPE, and start or add hosts"
      - alert: RaregistryTimersSentInFuture
        # A node that is cut off may not know the cluster's time.
        expr: max by (job, type) (raregistry_messages_sent_in_future and on (job, instance) raregistry_leader == 1) > 0
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "Timers of the actor type {{ $labels.type }} will run late, because the cluster's clock has gone back"
          action: "Check that the clocks are right now, then run registryctl messages reschedule TYPE, with --timer if other timers are for a fixed date"
      - alert: RaregistryClockSkew
        expr: max by (job) (raregistry_clock_skew_seconds) > 1
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "The voters' clocks differ by more than 1 s, so timers may run early or late"
          action: "Check the time synchronization of the nodes"
      - alert: RaregistryStatesDiffer
        expr: raregistry_states_disputed == 1
        labels: {severity: page}
        annotations:
          summary: "Members have different states, so writes are refused"
          action: "Compare the members with registryctl status"
      - alert: RaregistryBehind
        expr: max by (job) (raregistry_commit_index) - on (job) group_right () raregistry_applied_index > 10000
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} is more than 10,000 Raft log entries behind"
          action: "Give the node a faster network or disk, or reduce writes"
      - alert: RaregistryCertificateEnds
        expr: min by (job, instance) (raregistry_certificate_renewal_timestamp_seconds) < time()
        labels: {severity: warn}
        annotations:
          summary: "A certificate of {{ $labels.instance }} is due for renewal"
          action: "Put new certificates into the peer_tls and client_tls directories; no restart is needed"
      - alert: RaregistryFilesRefused
        expr: raregistry_certificates_current == 0 or raregistry_config_current == 0
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has rejected its new configuration or certificates"
          action: "Read the node's diagnostic log, which names the file and the problem"
      - alert: RaregistryConnectionsFull
        expr: rate(raregistry_connections_refused_total{reason="full"}[5m]) > 0
        for: 1m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has reached its connection limit"
          action: "Look for a client that leaks connections, or raise the limit that the node's diagnostic log names"
