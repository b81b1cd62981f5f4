# Tests for the alert rules. Run them with: promtool test rules wasmatrix.rules.test.yml
rule_files: [wasmatrix.rules.yml]
evaluation_interval: 1m
tests:
  - name: no alert fires in a healthy cluster
    interval: 15s
    input_series:
      - {series: 'up{cluster="c", instance="a:7402", job="wasmatrix"}', values: 1x80}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x80}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="b:7402"}', values: 0x80}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 3x80}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 0x80}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="left"}', values: 0x80}
      - {series: 'wasmatrix_data_copy_lacking{cluster="c", instance="a:7402", group="keys", holder="b"}', values: 0x80}
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="alive"}', values: 3x80}
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="dead"}', values: 0x80}
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="suspect"}', values: 0x80}
      - {series: 'wasmatrix_cluster_recovering{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_cluster_missing_nodes{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_cluster_waiting_instances{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_cluster_lost_modules{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_build_info{cluster="c", instance="a:7402", version="1.0.0"}', values: 1x80}
      - {series: 'wasmatrix_build_info{cluster="c", instance="b:7402", version="1.0.0"}', values: 1x80}
      - {series: 'wasmatrix_node_agent_health{cluster="c", instance="a:7402"}', values: 1x80}
      - {series: 'wasmatrix_journal_trouble{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_journal_writing_seconds{cluster="c", instance="a:7402"}', values: 0.01x80}
      - {series: 'wasmatrix_gossip_health_score{cluster="c", instance="a:7402"}', values: 0x80}
      - {series: 'wasmatrix_raft_leader_changes_total{cluster="c", instance="a:7402"}', values: 1x80}
      - {series: 'wasmatrix_instance_crash_total{cluster="c", instance="a:7402"}', values: 0+0.05x80}
      - {series: 'wasmatrix_instance_restart_total{cluster="c", instance="a:7402"}', values: 0+0.05x80}
      - {series: 'wasmatrix_instances{cluster="c", instance="a:7402", status="running"}', values: 5000x80}
      - {series: 'wasmatrix_instances{cluster="c", instance="a:7402", status="stopped"}', values: 9000x80}
      - {series: 'wasmatrix_instances_limit{cluster="c", instance="a:7402"}', values: 10000x80}
      - {series: 'wasmatrix_memory_committed_bytes{cluster="c", instance="a:7402"}', values: 500x80}
      - {series: 'wasmatrix_memory_limit_bytes{cluster="c", instance="a:7402"}', values: 1000x80}
      - {series: 'wasmatrix_report_silence_seconds{cluster="c", instance="a:7402"}', values: 4x80}
      - {series: 'wasmatrix_report_lag_changes{cluster="c", instance="a:7402"}', values: 20x80}
      - {series: 'wasmatrix_provider_up{cluster="c", instance="a:7402", provider_id="http", provider_type="http"}', values: 1x80}
      - {series: 'wasmatrix_kv_replica_is_leader{cluster="c", instance="a:7402"}', values: 1x80}
      - {series: 'wasmatrix_kv_replica_is_leader{cluster="c", instance="b:7402"}', values: 0x80}
      - {series: 'wasmatrix_messaging_routes{cluster="c", instance="a:7402"}', values: 2x80}
      - {series: 'wasmatrix_messaging_wanted_routes{cluster="c", instance="a:7402"}', values: 2x80}
      - {series: 'wasmatrix_etcd_mirror_up{cluster="c", instance="a:7402"}', values: 1x80}
      - {series: 'wasmatrix_etcd_mirror_up{cluster="c", instance="b:7402"}', values: 0x80}
      - {series: 'wasmatrix_api_request_total{cluster="c", instance="a:7402", method="m", code="OK"}', values: 0+5x80}
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="a:7402", route="/shop", code="200"}', values: 0+1000x80}
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="a:7402", route="/shop", code="502"}', values: 0+10x80}
      - {series: 'process_open_fds{cluster="c", instance="a:7402", job="wasmatrix"}', values: 100x80}
      - {series: 'process_max_fds{cluster="c", instance="a:7402", job="wasmatrix"}', values: 1024x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
  - name: no leader
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x8 0x20}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="b:7402"}', values: 0x28}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNoLeader", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: no alert fires during an election
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x8 0 0x20}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="b:7402"}', values: 0x8 0 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
  - name: two leaders
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x20}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="b:7402"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixSeveralLeaders", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: two clusters with one leader each are fine
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x20}
      - {series: 'wasmatrix_raft_is_leader{cluster="d", instance="d:7402"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
  - name: one of three voters is dead
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 2x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixQuorumAtRisk", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: two of five voters are dead
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 3x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 2x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixQuorumAtRisk", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: two of three nodes are left, so there is only one voter
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 3x8 1x32}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 0x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixQuorumAtRisk", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: a cluster of two always has one voter
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 1x40}
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="alive"}', values: 2x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
  - name: one of five voters is dead
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 4x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
  - name: a cluster of one has no quorum at risk
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 0x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
  - name: a follower's view of the voters is ignored
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 0x40}
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="b:7402"}', values: 1x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="alive"}', values: 2x40}
      - {series: 'wasmatrix_raft_voters{cluster="c", instance="a:7402", state="dead"}', values: 1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
  - name: a voter lacks a copy
    interval: 15s
    input_series:
      - {series: 'wasmatrix_data_copy_lacking{cluster="c", instance="a:7402", group="keys", holder="b"}', values: 0x4 1x76}
      - {series: 'wasmatrix_data_copy_lacking{cluster="c", instance="a:7402", group="keys", holder="d"}', values: 0x4 1x20 0x56}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixDataCopyLacking", alertstate="firing", severity="warning", cluster="c", holder="b"}', value: 1}
  - name: a node is dead
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="dead"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNodeDead", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: a node is lost
    interval: 15s
    input_series:
      - {series: 'wasmatrix_node_losses_total{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNodeLost", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: an agent does not report to the leader
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_nodes{cluster="c", instance="a:7402", state="suspect"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNodeSuspect", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: a node cannot be scraped
    interval: 15s
    input_series:
      - {series: 'up{cluster="c", instance="a:7402", job="wasmatrix"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNodeNotScraped", alertstate="firing", severity="warning", cluster="c", instance="a:7402", job="wasmatrix"}', value: 1}
  - name: a recovery does not finish
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_recovering{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixRecoveringTooLong", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: the instances of a node are unknown
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_missing_nodes{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixInstancesUnknown", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: the leader changes often
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_leader_changes_total{cluster="c", instance="a:7402"}', values: 1+0.5x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixLeaderChanges", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: an agent is unhealthy
    interval: 15s
    input_series:
      - {series: 'wasmatrix_node_agent_health{cluster="c", instance="a:7402"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNodeUnhealthy", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
  - name: the journal cannot be written
    interval: 15s
    input_series:
      - {series: 'wasmatrix_journal_trouble{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixJournalTrouble", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
  - name: a journal write hangs
    interval: 15s
    input_series:
      - {series: 'wasmatrix_journal_writing_seconds{cluster="c", instance="a:7402"}', values: 0x4 0+15x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixJournalHangs", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
  - name: a Raft log write hangs
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_log_hangs_total{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixRaftLogHangs", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
  - name: a host is set aside
    interval: 15s
    input_series:
      - {series: 'wasmatrix_health_set_aside{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixHostSetAside", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
  - name: a node is too slow for gossip
    interval: 15s
    input_series:
      - {series: 'wasmatrix_gossip_health_score{cluster="c", instance="a:7402"}', values: 2x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixGossipStressed", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: UDP is blocked
    interval: 15s
    input_series:
      - {series: 'wasmatrix_gossip_udp_failures_total{cluster="c", instance="a:7402"}', values: 0+1x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixUDPBlocked", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a call returns an internal error
    interval: 15s
    input_series:
      - {series: 'wasmatrix_api_request_total{cluster="c", instance="a:7402", method="m", code="INTERNAL_ERROR"}', values: 1x4 2x100}
      - {series: 'wasmatrix_api_request_total{cluster="c", instance="a:7402", method="n", code="INTERNAL_ERROR"}', values: _x60 1x60}
      - {series: 'wasmatrix_build_info{cluster="c", instance="a:7402", version="1.0.0"}', values: 1x120}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixInternalErrors", alertstate="firing", severity="warning", cluster="c", instance="a:7402", method="m"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixInternalErrors", alertstate="firing", severity="warning", cluster="c", instance="a:7402", method="n"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 29m
  - name: an old internal error after an outage of Prometheus
    interval: 15s
    input_series:
      - {series: 'wasmatrix_api_request_total{cluster="c", instance="a:7402", method="m", code="INTERNAL_ERROR"}', values: _x60 1x60}
      - {series: 'wasmatrix_build_info{cluster="c", instance="a:7402", version="1.0.0"}', values: _x60 1x60}
      - {series: 'process_start_time_seconds{cluster="c", instance="a:7402"}', values: -86400x120}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
  - name: an internal error of a node that has just started
    interval: 15s
    input_series:
      - {series: 'wasmatrix_api_request_total{cluster="c", instance="a:7402", method="m", code="INTERNAL_ERROR"}', values: _x60 1x60}
      - {series: 'wasmatrix_build_info{cluster="c", instance="a:7402", version="1.0.0"}', values: _x60 1x60}
      - {series: 'process_start_time_seconds{cluster="c", instance="a:7402"}', values: 890x120}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixInternalErrors", alertstate="firing", severity="warning", cluster="c", instance="a:7402", method="m"}', value: 1}
  - name: starts fail
    interval: 15s
    input_series:
      - {series: 'wasmatrix_instance_start_failures_total{cluster="c", instance="a:7402", code="TIMEOUT"}', values: 0+1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixStartsFail", alertstate="firing", severity="warning", cluster="c", instance="a:7402", code="TIMEOUT"}', value: 1}
  - name: voters do not confirm starts
    interval: 15s
    input_series:
      - {series: 'wasmatrix_witness_failures_total{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixStartsUnwitnessed", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: the cluster is full
    interval: 15s
    input_series:
      - {series: 'wasmatrix_placement_refusals_total{cluster="c", instance="a:7402", reason="full"}', values: 0+1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixClusterFull", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: an instance of a lost node is not running
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_waiting_instances{cluster="c", instance="a:7402"}', values: 3x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixInstancesWait", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: a module is lost
    interval: 15s
    input_series:
      - {series: 'wasmatrix_cluster_lost_modules{cluster="c", instance="a:7402"}', values: 1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixModulesLost", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: a voter is silent
    interval: 15s
    input_series:
      - {series: 'wasmatrix_report_silence_seconds{cluster="c", instance="a:7402"}', values: 0+15x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixReportsSilent", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a voter is behind
    interval: 15s
    input_series:
      - {series: 'wasmatrix_report_lag_changes{cluster="c", instance="a:7402"}', values: 5000x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixReportsLag", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a webhook receives events late
    interval: 15s
    input_series:
      - {series: 'wasmatrix_event_delivery_delay_seconds{cluster="c", instance="a:7402", to="w"}', values: 0x4 0+15x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixEventsLate", alertstate="firing", severity="warning", cluster="c", to="w"}', value: 1}
  - name: a webhook rejects events
    interval: 15s
    input_series:
      - {series: 'wasmatrix_events_dropped_total{cluster="c", instance="a:7402", to="w"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixEventsDropped", alertstate="firing", severity="warning", cluster="c", to="w"}', value: 1}
  - name: a guest lacks a permission
    interval: 15s
    input_series:
      - {series: 'wasmatrix_capability_denied_total{cluster="c", instance="a:7402", operation="set"}', values: 0+60x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixCapabilityDenied", alertstate="firing", severity="info", cluster="c", operation="set"}', value: 1}
  - name: a provider is down
    interval: 15s
    input_series:
      - {series: 'wasmatrix_provider_up{cluster="c", instance="a:7402", provider_id="cache", provider_type="kv"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixProviderDown", alertstate="firing", severity="critical", cluster="c", instance="a:7402", provider_id="cache", provider_type="kv"}', value: 1}
  - name: the replicated keys have no leader
    interval: 15s
    input_series:
      - {series: 'wasmatrix_kv_replica_is_leader{cluster="c", instance="a:7402"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixKeysWithoutLeader", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: the replicated databases have no leader
    interval: 15s
    input_series:
      - {series: 'wasmatrix_sql_replica_is_leader{cluster="c", instance="a:7402"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixDatabasesWithoutLeader", alertstate="firing", severity="critical", cluster="c"}', value: 1}
  - name: a messaging client is too slow
    interval: 15s
    input_series:
      - {series: 'wasmatrix_messaging_slow_consumers_total{cluster="c", instance="a:7402"}', values: 0x4 1x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixSlowConsumers", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: etcd is unreachable
    interval: 15s
    input_series:
      - {series: 'wasmatrix_etcd_mirror_up{cluster="c", instance="a:7402"}', values: 1x4 0x36}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixMirrorDown", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: an upgrade is incomplete
    interval: 15s
    input_series:
      - {series: 'wasmatrix_build_info{cluster="c", instance="a:7402", version="1.0.0"}', values: 1x400}
      - {series: 'wasmatrix_build_info{cluster="c", instance="b:7402", version="1.1.0"}', values: 1x400}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 90m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixVersionSkew", alertstate="firing", severity="warning", cluster="c"}', value: 1}
  - name: journal syncs are slow
    interval: 15s
    input_series:
      - {series: 'wasmatrix_journal_sync_seconds_bucket{cluster="c", instance="a:7402", le="0.1"}', values: 0+1x60}
      - {series: 'wasmatrix_journal_sync_seconds_bucket{cluster="c", instance="a:7402", le="2"}', values: 0+2x60}
      - {series: 'wasmatrix_journal_sync_seconds_bucket{cluster="c", instance="a:7402", le="+Inf"}', values: 0+2x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixJournalSlow", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: Raft log writes are slow
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_log_write_seconds_bucket{cluster="c", instance="a:7402", le="0.1"}', values: 0+1x60}
      - {series: 'wasmatrix_raft_log_write_seconds_bucket{cluster="c", instance="a:7402", le="4"}', values: 0+2x60}
      - {series: 'wasmatrix_raft_log_write_seconds_bucket{cluster="c", instance="a:7402", le="+Inf"}', values: 0+2x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixRaftLogSlow", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: starts are slow
    interval: 15s
    input_series:
      - {series: 'wasmatrix_instance_start_seconds_bucket{cluster="c", instance="a:7402", le="1", phase="total"}', values: 0+1x60}
      - {series: 'wasmatrix_instance_start_seconds_bucket{cluster="c", instance="a:7402", le="30", phase="total"}', values: 0+2x60}
      - {series: 'wasmatrix_instance_start_seconds_bucket{cluster="c", instance="a:7402", le="+Inf", phase="total"}', values: 0+2x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixStartsSlow", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: file descriptors run out
    interval: 15s
    input_series:
      - {series: 'process_open_fds{cluster="c", instance="a:7402", job="wasmatrix"}', values: 1000x40}
      - {series: 'process_max_fds{cluster="c", instance="a:7402", job="wasmatrix"}', values: 1024x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixFilesNearLimit", alertstate="firing", severity="warning", cluster="c", instance="a:7402", job="wasmatrix"}', value: 1}
  - name: instances crash in a loop
    interval: 15s
    input_series:
      - {series: 'wasmatrix_instance_crash_total{cluster="c", instance="a:7402"}', values: 0+1x80}
      - {series: 'wasmatrix_instance_restart_total{cluster="c", instance="a:7402"}', values: 0+1x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixCrashLoop", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: failing jobs without restarts are not a crash loop
    interval: 15s
    input_series:
      - {series: 'wasmatrix_instance_crash_total{cluster="c", instance="a:7402"}', values: 0+1x80}
      - {series: 'wasmatrix_instance_restart_total{cluster="c", instance="a:7402"}', values: 0x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
  - name: a node is near its instance limit
    interval: 15s
    input_series:
      - {series: 'wasmatrix_instances{cluster="c", instance="a:7402", status="running"}', values: 9000x60}
      - {series: 'wasmatrix_instances{cluster="c", instance="a:7402", status="restarting"}', values: 500x60}
      - {series: 'wasmatrix_instances_limit{cluster="c", instance="a:7402"}', values: 10000x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNearInstanceLimit", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a node is near its memory limit
    interval: 15s
    input_series:
      - {series: 'wasmatrix_memory_committed_bytes{cluster="c", instance="a:7402"}', values: 950x60}
      - {series: 'wasmatrix_memory_limit_bytes{cluster="c", instance="a:7402"}', values: 1000x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixNearMemoryLimit", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a memory limit of 0 means unlimited
    interval: 15s
    input_series:
      - {series: 'wasmatrix_memory_committed_bytes{cluster="c", instance="a:7402"}', values: 950x60}
      - {series: 'wasmatrix_memory_limit_bytes{cluster="c", instance="a:7402"}', values: 0x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
  - name: guests wait four times as long as they compute
    interval: 15s
    input_series:
      - {series: 'wasmatrix_guest_wait_seconds_total{cluster="c", instance="a:7402"}', values: 0+120x60}
      - {series: 'wasmatrix_guest_cpu_seconds_total{cluster="c", instance="a:7402"}', values: 0+30x60}
      - {series: 'wasmatrix_guest_wait_seconds_total{cluster="c", instance="b:7402"}', values: 0+30x60}
      - {series: 'wasmatrix_guest_cpu_seconds_total{cluster="c", instance="b:7402"}', values: 0+30x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixGuestsWait", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: no alert fires for idle guests
    interval: 15s
    input_series:
      - {series: 'wasmatrix_guest_wait_seconds_total{cluster="c", instance="a:7402"}', values: 0x60}
      - {series: 'wasmatrix_guest_cpu_seconds_total{cluster="c", instance="a:7402"}', values: 0x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
  - name: a tenth of the calls to a provider fails
    interval: 15s
    input_series:
      - {series: 'wasmatrix_provider_call_seconds_count{cluster="c", instance="a:7402", provider_id="cache"}', values: 0+90x60}
      - {series: 'wasmatrix_provider_call_seconds_count{cluster="c", instance="b:7402", provider_id="cache"}', values: 0+10x60}
      - {series: 'wasmatrix_provider_call_errors_total{cluster="c", instance="a:7402", provider_id="cache"}', values: 0+10x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixCapabilityErrors", alertstate="firing", severity="warning", cluster="c", provider_id="cache"}', value: 1}
  - name: a hundredth of the calls to a provider fails
    interval: 15s
    input_series:
      - {series: 'wasmatrix_provider_call_seconds_count{cluster="c", instance="a:7402", provider_id="cache"}', values: 0+90x60}
      - {series: 'wasmatrix_provider_call_seconds_count{cluster="c", instance="b:7402", provider_id="cache"}', values: 0+10x60}
      - {series: 'wasmatrix_provider_call_errors_total{cluster="c", instance="a:7402", provider_id="cache"}', values: 0+1x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
  - name: messages are dropped
    interval: 15s
    input_series:
      - {series: 'wasmatrix_capability_messages_dropped_total{cluster="c", instance="a:7402"}', values: 0+5x80}
      - {series: 'wasmatrix_capability_relay_dropped_total{cluster="c", instance="a:7402"}', values: 0x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixMessagesDropped", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: requests for one route fail
    interval: 15s
    input_series:
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="a:7402", route="/shop", code="200"}', values: 0+90x80}
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="b:7402", route="/shop", code="500"}', values: 0+6x80}
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="b:7402", route="/shop", code="520"}', values: 0+4x80}
      - {series: 'wasmatrix_ingress_request_total{cluster="c", instance="a:7402", route="/blog", code="404"}', values: 0+10x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixRequestsFail", alertstate="firing", severity="warning", cluster="c", route="/shop"}', value: 1}
  - name: a messaging route is missing
    interval: 15s
    input_series:
      - {series: 'wasmatrix_messaging_routes{cluster="c", instance="a:7402"}', values: 1x40}
      - {series: 'wasmatrix_messaging_wanted_routes{cluster="c", instance="a:7402"}', values: 2x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixRoutesMissing", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a certificate was not renewed
    interval: 15s
    input_series: # the time begins at 0; 1,209,600 s are 14 days
      - {series: 'wasmatrix_certificate_expiry_timestamp_seconds{cluster="c", instance="a:7402"}', values: 1209000x80}
      - {series: 'wasmatrix_certificate_expiry_timestamp_seconds{cluster="c", instance="b:7402"}', values: 1728000x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 16m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixCertificateExpires", alertstate="firing", severity="warning", cluster="c", instance="a:7402"}', value: 1}
  - name: a site gets no certificate, although another node takes over
    interval: 15s
    input_series:
      - {series: 'wasmatrix_ingress_certificate_failing{cluster="c", instance="a:7402", host="a.example", reason="wrong_server"}', values: 1x30 stale}
      - {series: 'wasmatrix_ingress_certificate_failing{cluster="c", instance="b:7402", host="a.example", reason="wrong_server"}', values: _x33 1x50}
      - {series: 'wasmatrix_ingress_certificate_failing{cluster="c", instance="a:7402", host="b.example", reason="dns"}', values: 1x10 stale}
      - {series: 'wasmatrix_ingress_certificate_life_ratio{cluster="c", instance="a:7402"}', values: 0.05x80}
      - {series: 'wasmatrix_ingress_certificate_life_ratio{cluster="c", instance="b:7402"}', values: 0.3x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 16m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixSiteCertificateFails", alertstate="firing", severity="warning", cluster="c", host="a.example", reason="wrong_server"}', value: 1}
          - {labels: 'ALERTS{alertname="WasmatrixSiteCertificateExpires", alertstate="firing", severity="critical", cluster="c", instance="a:7402"}', value: 1}
    alert_rule_test:
      - alertname: WasmatrixSiteCertificateFails
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, host: a.example, reason: wrong_server}
            exp_annotations:
              summary: 'Cluster c gets no certificate for a.example: wrong_server'
              description: 'DNS points elsewhere: another server answers. `wasmatrix routes` has the details, and the time of the next attempt.'
              runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixsitecertificatefails
  - name: backups are behind or missing
    interval: 15s
    input_series:
      - {series: 'wasmatrix_backup_age_seconds{cluster="c", instance="a:7402"}', values: 0+15x260}
      - {series: 'wasmatrix_backup_age_seconds{cluster="d", instance="b:7402"}', values: 3x260}
      - {series: 'wasmatrix_backup_missing{cluster="e", instance="c:7402"}', values: 1x260}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 62m
        exp_samples:
          - {labels: 'ALERTS{alertname="WasmatrixBackupBehind", alertstate="firing", severity="critical", cluster="c"}', value: 1}
          - {labels: 'ALERTS{alertname="WasmatrixNoBackup", alertstate="firing", severity="warning", cluster="e"}', value: 1}
  - name: annotations name the cluster and the runbook
    interval: 15s
    input_series:
      - {series: 'wasmatrix_raft_is_leader{cluster="c", instance="a:7402"}', values: 0x20}
    alert_rule_test:
      - alertname: WasmatrixNoLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c}
            exp_annotations:
              summary: Cluster c has no leader
              description: Instances keep running, but nothing can be started, stopped or moved. Check that more than half of the voters are up.
              runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnoleader
