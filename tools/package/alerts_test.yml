# Each alert of debian/alerts.yml rings when it should, and not before:
#
#   ./bazelw test //tools/package:alerts_test
rule_files:
  - debian/alerts.yml
evaluation_interval: 10s
tests:
  # A cluster of three that is well: nothing rings.
  - interval: 10s
    input_series:
      - {series: 'up{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_has_leader{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_has_leader{job="raregistry", instance="n2"}', values: "1x200"}
      - {series: 'raregistry_quorum_margin{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_voters_missing{job="raregistry", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_leader_changes_total{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_disk_room{job="raregistry", instance="n1"}', values: "2x200"}
      - {series: 'raregistry_states_disputed{job="raregistry", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_certificates_current{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_config_current{job="raregistry", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_certificate_expiry_timestamp_seconds{job="raregistry", instance="n1", file="tls.crt"}', values: "2592000x200"}
      # A certificate for 24 hours.
      - {series: 'raregistry_certificate_expiry_timestamp_seconds{job="raregistry", instance="n2", file="tls.crt"}', values: "86400x200"}
      - {series: 'raregistry_certificate_renewal_timestamp_seconds{job="raregistry", instance="n2", file="tls.crt"}', values: "69120x200"}
    alert_rule_test:
      - {eval_time: 30m, alertname: RaregistryNoLeader}
      - {eval_time: 30m, alertname: RaregistryMemberDown}
      - {eval_time: 30m, alertname: RaregistryOneFailureFromStop}
      - {eval_time: 30m, alertname: RaregistryMemberCutOff}
      - {eval_time: 30m, alertname: RaregistryLeaderChanges}
      - {eval_time: 30m, alertname: RaregistryDiskFull}
      - {eval_time: 30m, alertname: RaregistryStatesDiffer}
      - {eval_time: 30m, alertname: RaregistryCertificateEnds}
      - {eval_time: 30m, alertname: RaregistryFilesRefused}
      - {eval_time: 30m, alertname: RaregistryConnectionsFull}

  # Every fault at once, each with the first alert that names it.
  - interval: 10s
    input_series:
      - {series: 'up{job="raregistry", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_has_leader{job="b", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_has_leader{job="b", instance="n2"}', values: "1x200"}
      - {series: 'raregistry_quorum_margin{job="c", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_voters_missing{job="c", instance="n1"}', values: "1x200"}
      # Two members without anybody missing have no margin either.
      - {series: 'raregistry_quorum_margin{job="d", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_voters_missing{job="d", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_leader_changes_total{job="e", instance="n1"}', values: "0+1x200"}
      - {series: 'raregistry_disk_room{job="f", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_records_full{job="f", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_records_full{job="f", instance="n2"}', values: "1x200"}
      - {series: 'raregistry_disk_room{job="g", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_memory_full{job="g", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_records_full{job="g", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_states_disputed{job="g", instance="n1"}', values: "1x200"}
      - {series: 'raregistry_certificate_renewal_timestamp_seconds{job="h", instance="n1", file="tls.crt"}', values: "1x200"}
      # A list that is past its date stays in use.
      - {series: 'raregistry_certificate_expiry_timestamp_seconds{job="i", instance="n1", file="crl.pem"}', values: "1x200"}
      - {series: 'raregistry_config_current{job="j", instance="n1"}', values: "0x200"}
      - {series: 'raregistry_connections_refused_total{job="k", instance="n1", reason="full"}', values: "0+1x200"}
      - {series: 'raregistry_commit_index{job="l", instance="n1"}', values: "20000x200"}
      - {series: 'raregistry_applied_index{job="l", instance="n1"}', values: "20000x200"}
      - {series: 'raregistry_applied_index{job="l", instance="n2"}', values: "100x200"}
      - {series: 'raregistry_log_sync_seconds_bucket{job="m", instance="n1", le="0.1"}', values: "0+1x200"}
      - {series: 'raregistry_log_sync_seconds_bucket{job="m", instance="n1", le="0.25"}', values: "0+9x200"}
      - {series: 'raregistry_log_sync_seconds_bucket{job="m", instance="n1", le="+Inf"}', values: "0+9x200"}
    promql_expr_test:
      - expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="RaregistryMemberDown", job="raregistry"}', value: 1}
          - {labels: '{alertname="RaregistryNoLeader", job="raregistry"}', value: 1}
          - {labels: '{alertname="RaregistryNoLeader", job="a"}', value: 1}
          - {labels: '{alertname="RaregistryMemberCutOff", job="b"}', value: 1}
          - {labels: '{alertname="RaregistryOneFailureFromStop", job="c"}', value: 1}
          - {labels: '{alertname="RaregistryLeaderChanges", job="e"}', value: 1}
          - {labels: '{alertname="RaregistryDiskFull", job="f"}', value: 1}
          - {labels: '{alertname="RaregistryRecordsFull", job="f"}', value: 1}
          - {labels: '{alertname="RaregistryMemoryFull", job="g"}', value: 1}
          - {labels: '{alertname="RaregistryStatesDiffer", job="g"}', value: 1}
          - {labels: '{alertname="RaregistryCertificateEnds", job="h"}', value: 1}
          - {labels: '{alertname="RaregistryFilesRefused", job="j"}', value: 1}
          - {labels: '{alertname="RaregistryConnectionsFull", job="k"}', value: 1}
          - {labels: '{alertname="RaregistryBehind", job="l"}', value: 1}
          - {labels: '{alertname="RaregistryDiskSlow", job="m"}', value: 1}

  # In a, n3 hangs, which the follower n2 cannot know. In b, only a follower misses a voter.
  - interval: 1m
    input_series:
      - {series: 'raregistry_leader{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_quorum_margin{job="a", instance="n1"}', values: "0x10"}
      - {series: 'raregistry_voters_missing{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_stuck{job="a", instance="n1"}', values: "0x10"}
      - {series: 'raregistry_leader{job="a", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_has_leader{job="a", instance="n2"}', values: "1x10"}
      - {series: 'raregistry_quorum_margin{job="a", instance="n2"}', values: "1x10"}
      - {series: 'raregistry_voters_missing{job="a", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_stuck{job="a", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_leader{job="a", instance="n3"}', values: "0x10"}
      - {series: 'raregistry_has_leader{job="a", instance="n3"}', values: "0x10"}
      - {series: 'raregistry_quorum_margin{job="a", instance="n3"}', values: "-2x10"}
      - {series: 'raregistry_voters_missing{job="a", instance="n3"}', values: "3x10"}
      - {series: 'raregistry_stuck{job="a", instance="n3"}', values: "1x10"}
      - {series: 'raregistry_leader{job="b", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_has_leader{job="b", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_quorum_margin{job="b", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_voters_missing{job="b", instance="n1"}', values: "0x10"}
      - {series: 'raregistry_stuck{job="b", instance="n1"}', values: "0x10"}
      - {series: 'raregistry_leader{job="b", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_has_leader{job="b", instance="n2"}', values: "1x10"}
      - {series: 'raregistry_quorum_margin{job="b", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_voters_missing{job="b", instance="n2"}', values: "1x10"}
      - {series: 'raregistry_stuck{job="b", instance="n2"}', values: "0x10"}
    promql_expr_test:
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RaregistryOneFailureFromStop", job="a", severity="page"}', value: 1}
          - {labels: '{alertname="RaregistryMemberStuck", job="a", severity="warn"}', value: 1}

  # Beside the healthy cluster a, b goes down, raregistry-c was never up, and d stays in its start.
  # Cluster e is removed from Prometheus, and the other jobs are no clusters.
  - interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_build_info{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "1x10"}
      - {series: 'up{job="b", instance="n1"}', values: "1 1 0x8"}
      - {series: 'raregistry_build_info{job="b", instance="n1"}', values: "1 1 stale"}
      - {series: 'raregistry_has_leader{job="b", instance="n1"}', values: "1 1 stale"}
      - {series: 'up{job="raregistry-c", instance="n1"}', values: "0x10"}
      - {series: 'up{job="d", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_build_info{job="d", instance="n1"}', values: "1x10"}
      - {series: 'up{job="e", instance="n1"}', values: "1 1 stale"}
      - {series: 'raregistry_build_info{job="e", instance="n1"}', values: "1 1 stale"}
      - {series: 'raregistry_has_leader{job="e", instance="n1"}', values: "1 1 stale"}
      - {series: 'up{job="database", instance="n1"}', values: "0x10"}
      - {series: 'up{job="raregistry-hosts", instance="n1"}', values: "1x10"}
    promql_expr_test:
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RaregistryNoLeader", job="b", severity="page"}', value: 1}
          - {labels: '{alertname="RaregistryNoLeader", job="raregistry-c", severity="page"}', value: 1}
          - {labels: '{alertname="RaregistryMemberDown", job="raregistry-c", severity="warn"}', value: 1}
          - {labels: '{alertname="RaregistryNoLeader", job="d", severity="page"}', value: 1}

  # The only cluster is down: one page.
  - interval: 1m
    input_series:
      - {series: 'up{job="raregistry", instance="n1"}', values: "0x10"}
    promql_expr_test:
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RaregistryNoLeader", job="raregistry", severity="page"}', value: 1}
          - {labels: '{alertname="RaregistryMemberDown", job="raregistry", severity="warn"}', value: 1}

  # Prometheus finds no cluster.
  - interval: 1m
    input_series:
      - {series: 'up{job="database", instance="n1"}', values: "1x10"}
    promql_expr_test:
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RaregistryNoLeader", severity="page"}', value: 1}

  # Just after the installation, a and b write 300 MB once. Both c and d lose 100 MB a minute,
  # but only d has little space left.
  - interval: 1m
    input_series:
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "1x70"}
      - {series: 'raregistry_disk_free_bytes{job="a", instance="n1"}', values: "50000000000x1 49700000000x68"}
      - {series: 'raregistry_disk_free_bytes{job="b", instance="n1"}', values: "5000000000x1 4700000000x68"}
      - {series: 'raregistry_disk_free_bytes{job="c", instance="n1"}', values: "80000000000-100000000x70"}
      - {series: 'raregistry_disk_free_bytes{job="d", instance="n1"}', values: "15000000000-100000000x70"}
    promql_expr_test:
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: []
      - expr: 'count by (alertname, job, severity) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="RaregistryDiskFilling", job="d", severity="warn"}', value: 1}

  # Only the type "slow" waits. For "quick", the node n2 is cut off and has an outdated state.
  - interval: 1m
    input_series:
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_leader{job="a", instance="n1"}', values: "1x10"}
      - {series: 'raregistry_leader{job="a", instance="n2"}', values: "0x10"}
      - {series: 'raregistry_message_longest_wait_seconds{job="a", instance="n1", type="slow"}', values: "0+60x10"}
      - {series: 'raregistry_message_longest_wait_seconds{job="a", instance="n1", type="quick"}', values: "2x10"}
      - {series: 'raregistry_message_longest_wait_seconds{job="a", instance="n2", type="quick"}', values: "0+60x10"}
      - {series: 'raregistry_messages_parked{job="a", instance="n1", type="slow"}', values: "0x10"}
      - {series: 'raregistry_messages_parked{job="a", instance="n1", type="quick"}', values: "0x4 1x5"}
      - {series: 'raregistry_messages_sent_in_future{job="a", instance="n1", type="slow"}', values: "20x10"}
      - {series: 'raregistry_messages_sent_in_future{job="a", instance="n1", type="quick"}', values: "0x10"}
      - {series: 'raregistry_messages_sent_in_future{job="a", instance="n2", type="quick"}', values: "20x10"}
      - {series: 'raregistry_clock_skew_seconds{job="a", instance="n1"}', values: "2.5x10"}
    promql_expr_test:
      - expr: 'count by (alertname, type) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, type) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="RaregistryMessagesWaiting", type="slow"}', value: 1}
          - {labels: '{alertname="RaregistryMessagesParked", type="quick"}', value: 1}
          - {labels: '{alertname="RaregistryTimersSentInFuture", type="slow"}', value: 1}
          - {labels: '{alertname="RaregistryClockSkew"}', value: 1}

  # The messages of "flaky" recover after 10 minutes.
  - interval: 1m
    input_series:
      - {series: 'raregistry_has_leader{job="a", instance="n1"}', values: "1x40"}
      - {series: 'raregistry_messages_failing{job="a", instance="n1", type="broken"}', values: "1x40"}
      - {series: 'raregistry_messages_failing{job="a", instance="n1", type="flaky"}', values: "3x10 0x10 3x20"}
    promql_expr_test:
      - expr: 'count by (alertname, type) (ALERTS{alertstate="firing"})'
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="RaregistryMessagesFailing", type="broken"}', value: 1}

  # n1 keeps crashing, and misses scrapes. n2 is upgraded and rolled back. "web" is no node.
  - interval: 1m
    input_series:
      - {series: 'raregistry_has_leader{job="a", instance="n2"}', values: "1x30"}
      - {series: 'raregistry_build_info{job="a", instance="n1"}', values: "1 stale 1 1 stale 1 stale"}
      - {series: 'raregistry_build_info{job="a", instance="n2"}', values: "1x30"}
      - {series: 'process_start_time_seconds{job="a", instance="n1"}', values: "1 stale 2 3 stale 4 stale"}
      - {series: 'process_start_time_seconds{job="a", instance="n2"}', values: "1 2 3x28"}
      - {series: 'process_start_time_seconds{job="b", instance="web"}', values: "1+1x30"}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="RaregistryRestarts", instance="n1"}', value: 1}
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples: []
