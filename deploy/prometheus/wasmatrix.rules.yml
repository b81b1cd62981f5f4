# Alert rules for wasmatrix. docs/reference/prometheus-alerts.md explains each alert and what to do about it.
#
# The rules tell clusters apart by the `cluster` label of the targets. Without that label, all targets
# count as one cluster.
groups:
  - name: wasmatrix-cluster
    rules:
      - alert: WasmatrixNoLeader
        expr: sum by (cluster) (wasmatrix_raft_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has no leader'
          description: 'Instances keep running, but nothing can be started, stopped or moved. Check that more than half of the voters are up.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnoleader
      - alert: WasmatrixSeveralLeaders
        expr: sum by (cluster) (wasmatrix_raft_is_leader) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has {{ $value }} leaders'
          description: 'Either two clusters share the same cluster label, or a replaced leader has not noticed yet. Compare the cluster ids.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixseveralleaders
      - alert: WasmatrixQuorumAtRisk
        expr: |
          max by (cluster) (
            wasmatrix_raft_voters{state="alive"}
              <= on (cluster, instance) floor(sum by (cluster, instance) (wasmatrix_raft_voters) / 2) + 1
            and on (cluster, instance) sum by (cluster, instance) (wasmatrix_raft_voters) >= 3
            and on (cluster, instance) wasmatrix_raft_is_leader == 1
          )
          or
          (
            max by (cluster) (wasmatrix_raft_voters{state="alive"}) < 3
            and max by (cluster) (max_over_time(wasmatrix_raft_voters{state="alive"}[6h])) >= 3
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} loses its leader if one more voter fails'
          description: 'Only {{ $value }} voters are alive. Restart the dead voter or add a node.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixquorumatrisk
      - alert: WasmatrixDataCopyLacking
        expr: max by (cluster, holder) (wasmatrix_data_copy_lacking) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.holder }} has no good, current copy of the data of cluster {{ $labels.cluster }}'
          description: 'The data has fewer copies than it should. wasmatrix status says why.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixdatacopylacking
      - alert: WasmatrixNodeDead
        expr: max by (cluster) (wasmatrix_cluster_nodes{state="dead"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} nodes of cluster {{ $labels.cluster }} are dead'
          description: 'They do not respond, and did not leave. Check the hosts, their network and the wasmatrix service.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnodedead
      - alert: WasmatrixNodeLost
        expr: sum by (cluster) (increase(wasmatrix_node_losses_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Lost a node of cluster {{ $labels.cluster }}'
          description: 'Its instances were restarted on other nodes. Find out why the host disappeared.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnodelost
      - alert: WasmatrixNodeSuspect
        expr: max by (cluster) (wasmatrix_cluster_nodes{state="suspect"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} nodes of cluster {{ $labels.cluster }} do not report to the leader'
          description: 'They are alive, but their agents do not reach the leader. Check that the RPC port (7401) is open in both directions.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnodesuspect
      - alert: WasmatrixNodeNotScraped
        expr: up{job="wasmatrix"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus cannot scrape {{ $labels.instance }}'
          description: 'The node is down, or its HTTP port is not reachable.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnodenotscraped
      - alert: WasmatrixRecoveringTooLong
        expr: max by (cluster) (wasmatrix_cluster_recovering) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'The new leader of cluster {{ $labels.cluster }} does not finish its recovery'
          description: 'It should take two seconds. Until then, no new instances start. Move the leadership to another node.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixrecoveringtoolong
      - alert: WasmatrixInstancesUnknown
        expr: max by (cluster) (wasmatrix_cluster_missing_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The leader of cluster {{ $labels.cluster }} does not know what runs on {{ $value }} nodes'
          description: 'Their instances are not started elsewhere until the nodes respond or are declared lost. Check the network to them.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixinstancesunknown
      - alert: WasmatrixLeaderChanges
        expr: max by (cluster) (increase(wasmatrix_raft_leader_changes_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: 'The leader of cluster {{ $labels.cluster }} changes too often'
          description: '{{ $value | printf "%.0f" }} changes in 15 minutes; each one delays commands by about a second. Check CPU, disk and network of the voters.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixleaderchanges
      - alert: WasmatrixVersionSkew
        expr: count by (cluster) (count by (cluster, version) (wasmatrix_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has been running {{ $value }} versions for an hour'
          description: 'An upgrade is incomplete. Upgrade the remaining nodes.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixversionskew
  - name: wasmatrix-node
    rules:
      - alert: WasmatrixNodeUnhealthy
        expr: wasmatrix_node_agent_health < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot start or stop instances'
          description: 'Its agent did not start, or cannot write its journal to disk. Check the log of the node.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnodeunhealthy
      - alert: WasmatrixJournalTrouble
        expr: wasmatrix_journal_trouble > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write its journal to disk'
          description: 'Starts and stops on the node fail. Running instances continue, but a restart of the node may lose them. Check for a full or read-only disk.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixjournaltrouble
      - alert: WasmatrixJournalHangs
        expr: wasmatrix_journal_writing_seconds > 5
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} hangs'
          description: 'A journal write has been blocked for {{ $value | humanizeDuration }}. Starts and stops on the node fail. Check the kernel log of the host.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixjournalhangs
      - alert: WasmatrixJournalSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(wasmatrix_journal_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} is slow'
          description: 'The p99 of journal syncs is {{ $value | humanizeDuration }}, and every start waits for one. Find out what else uses the disk.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixjournalslow
      - alert: WasmatrixRaftLogSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(wasmatrix_raft_log_write_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Raft log writes on {{ $labels.instance }} are slow'
          description: 'Their p99 is {{ $value | humanizeDuration }}. Nodes join and leave slowly. Find out what else uses the disk.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixraftlogslow
      - alert: WasmatrixRaftLogHangs
        expr: increase(wasmatrix_raft_log_hangs_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} hung or failed'
          description: 'A write to the Raft log failed or timed out, so the node paused its part in Raft and gave up any leadership. Its log has the reason.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixraftloghangs
      - alert: WasmatrixHostSetAside
        expr: wasmatrix_health_set_aside == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The host of {{ $labels.instance }} is sick'
          description: 'Its disk, its network or its CPU is much worse than those of its peers, so other nodes do its work. wasmatrix status has the reason.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixhostsetaside
      - alert: WasmatrixGossipStressed
        expr: wasmatrix_gossip_health_score > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is too slow for gossip'
          description: 'It lacks CPU or loses packets, so healthy nodes may be reported as dead. Check CPU, steal time and packet loss.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixgossipstressed
      - alert: WasmatrixUDPBlocked
        expr: increase(wasmatrix_gossip_udp_failures_total[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach other nodes over UDP'
          description: 'Gossip falls back to TCP, which delays failure detection. Open the gossip port (7400) for UDP.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixudpblocked
      - alert: WasmatrixFilesNearLimit
        expr: process_open_fds{job="wasmatrix"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors'
          description: 'At the limit, it cannot accept connections. Raise LimitNOFILE.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixfilesnearlimit
      - alert: WasmatrixInternalErrors
        # The counter of a method appears with its first error, which increase() doesn't see. The last lines
        # exclude counters that were only missing because nobody scraped the node.
        expr: |
          sum by (cluster, instance, method) (increase(wasmatrix_api_request_total{code="INTERNAL_ERROR"}[10m])) > 0
          or sum by (cluster, instance, method) (
            (wasmatrix_api_request_total{code="INTERNAL_ERROR"} unless wasmatrix_api_request_total offset 10m)
            and on (cluster, instance) (wasmatrix_build_info offset 10m or process_start_time_seconds > time() - 600)
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.method }} returned internal errors on {{ $labels.instance }}'
          description: 'This is a bug in wasmatrix or a broken disk. The log of the node has the details.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixinternalerrors
  - name: wasmatrix-instances
    rules:
      - alert: WasmatrixCrashLoop
        expr: sum by (cluster, instance) (increase(wasmatrix_instance_crash_total[15m])) > 10 and on (cluster, instance) sum by (cluster, instance) (increase(wasmatrix_instance_restart_total[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Instances on {{ $labels.instance }} keep crashing'
          description: '{{ $value | printf "%.0f" }} crashes in 15 minutes. The restart policy starts them again each time. Check their logs.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixcrashloop
      - alert: WasmatrixStartsFail
        expr: sum by (cluster, instance, code) (increase(wasmatrix_instance_start_failures_total[10m])) > 5
        labels: {severity: warning}
        annotations:
          summary: 'Instances fail to start on {{ $labels.instance }} ({{ $labels.code }})'
          description: '{{ $value | printf "%.0f" }} failures in 10 minutes. The log of the node has the reasons.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixstartsfail
      - alert: WasmatrixStartsSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(wasmatrix_instance_start_seconds_bucket{phase="total"}[5m]))) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Instances start slowly on {{ $labels.instance }}'
          description: 'The p99 is {{ $value | humanizeDuration }}. The metric wasmatrix_instance_start_seconds shows the slow phase.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixstartsslow
      - alert: WasmatrixStartsUnwitnessed
        expr: increase(wasmatrix_witness_failures_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Too few voters confirm what {{ $labels.instance }} does'
          description: 'Commands were carried out, but clients got a timeout. Check the connections from the node to the voters.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixstartsunwitnessed
      - alert: WasmatrixNearInstanceLimit
        expr: sum by (cluster, instance) (wasmatrix_instances{status=~"starting|running|restarting"}) / on (cluster, instance) wasmatrix_instances_limit > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} runs {{ $value | humanizePercentage }} of its maximum number of instances'
          description: 'At the limit, it rejects new instances. Add nodes or raise --max-instances.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnearinstancelimit
      - alert: WasmatrixNearMemoryLimit
        expr: wasmatrix_memory_committed_bytes / (wasmatrix_memory_limit_bytes > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has committed {{ $value | humanizePercentage }} of its memory for instances'
          description: 'At the limit, it rejects new instances. Add nodes, lower the memory limits of instances, or raise --max-memory.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnearmemorylimit
      - alert: WasmatrixGuestsWait
        expr: |
          rate(wasmatrix_guest_wait_seconds_total[5m])
            / (rate(wasmatrix_guest_wait_seconds_total[5m]) + rate(wasmatrix_guest_cpu_seconds_total[5m])) > 0.75
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Instances on {{ $labels.instance }} wait for CPU {{ $value | humanizePercentage }} of the time'
          description: 'More instances want to compute than the node has cores. Add nodes, or limit the busiest instances.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixguestswait
      - alert: WasmatrixClusterFull
        expr: sum by (cluster) (increase(wasmatrix_placement_refusals_total{reason="full"}[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} is full'
          description: 'Instances were rejected because every suitable node is at its limit. Add nodes or raise the limits.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixclusterfull
      - alert: WasmatrixInstancesWait
        expr: max by (cluster) (wasmatrix_cluster_waiting_instances) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} instances from lost nodes of cluster {{ $labels.cluster }} are not running'
          description: 'No other node can take them. Run `wasmatrix inspect` on one of them to see why.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixinstanceswait
      - alert: WasmatrixModulesLost
        expr: max by (cluster) (wasmatrix_cluster_lost_modules) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} modules in use are missing from all nodes of cluster {{ $labels.cluster }}'
          description: 'Their instances cannot be restarted. Push the modules again.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixmoduleslost
      - alert: WasmatrixRequestsFail
        expr: >-
          sum by (cluster, route) (rate(wasmatrix_ingress_request_total{code=~"5.."}[5m]))
          / sum by (cluster, route) (rate(wasmatrix_ingress_request_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the HTTP requests for {{ $labels.route }} fail'
          description: 'Their clients get a status of 5xx or an incomplete response. `wasmatrix routes {{ $labels.route }}` shows the reasons.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixrequestsfail
  - name: wasmatrix-reports
    rules:
      - alert: WasmatrixReportsSilent
        expr: wasmatrix_report_silence_seconds > 20
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A voter does not respond to {{ $labels.instance }}'
          description: 'It has been silent for {{ $value | humanizeDuration }}. If it becomes the leader, it will not know what runs on the node. Check the RPC port (7401).'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixreportssilent
      - alert: WasmatrixReportsLag
        expr: wasmatrix_report_lag_changes > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A voter is {{ $value }} changes behind {{ $labels.instance }}'
          description: 'The voter is overloaded or the network is slow. This delays starts.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixreportslag
      - alert: WasmatrixEventsLate
        expr: max by (cluster, to) (wasmatrix_event_delivery_delay_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Events of cluster {{ $labels.cluster }} reach {{ $labels.to }} late'
          description: 'The event being delivered is {{ $value | humanizeDuration }} old. Check the receiver.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixeventslate
      - alert: WasmatrixEventsDropped
        expr: sum by (cluster, to) (increase(wasmatrix_events_dropped_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Events of cluster {{ $labels.cluster }} for {{ $labels.to }} were dropped'
          description: '{{ $value | printf "%.0f" }} events in 10 minutes: the receiver rejected them, was down for too long, or was too slow.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixeventsdropped
  - name: wasmatrix-capabilities
    rules:
      - alert: WasmatrixCapabilityErrors
        expr: |
          sum by (cluster, provider_id) (rate(wasmatrix_provider_call_errors_total[5m]))
            / sum by (cluster, provider_id) (rate(wasmatrix_provider_call_seconds_count[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls to provider {{ $labels.provider_id }} fail'
          description: 'The provider is unavailable or times out. Check its backend.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixcapabilityerrors
      - alert: WasmatrixCapabilityDenied
        expr: sum by (cluster, operation) (rate(wasmatrix_capability_denied_total[5m])) > 1
        for: 10m
        labels: {severity: info}
        annotations:
          summary: 'Instances call {{ $labels.operation }} without permission'
          description: 'A grant is missing, or a guest attempts something that it should not.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixcapabilitydenied
      - alert: WasmatrixProviderDown
        expr: wasmatrix_provider_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Provider {{ $labels.provider_id }} is down on {{ $labels.instance }}'
          description: 'Calls from instances fail with PROVIDER_UNAVAILABLE. Check the backend of the provider.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixproviderdown
      - alert: WasmatrixKeysWithoutLeader
        expr: sum by (cluster) (wasmatrix_kv_replica_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'The replicated key-value store of cluster {{ $labels.cluster }} is unavailable'
          description: 'More than half of the voters that hold its data are down or cannot reach each other. Restart them.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixkeyswithoutleader
      - alert: WasmatrixDatabasesWithoutLeader
        expr: sum by (cluster) (wasmatrix_sql_replica_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'The replicated SQL databases of cluster {{ $labels.cluster }} are unavailable'
          description: 'More than half of the voters that hold their data are down or cannot reach each other. Restart them.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixdatabaseswithoutleader
      - alert: WasmatrixMessagesDropped
        expr: sum by (cluster, instance) (rate(wasmatrix_capability_messages_dropped_total[5m]) + rate(wasmatrix_capability_relay_dropped_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Messages to instances on {{ $labels.instance }} are dropped'
          description: 'The instances receive messages more slowly than others send them. Start more instances or send less.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixmessagesdropped
      - alert: WasmatrixSlowConsumers
        expr: increase(wasmatrix_messaging_slow_consumers_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} disconnected a slow messaging client'
          description: 'The client did not read its messages fast enough. The log of the node names it.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixslowconsumers
      - alert: WasmatrixRoutesMissing
        expr: wasmatrix_messaging_routes < wasmatrix_messaging_wanted_routes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not connected to all messaging servers'
          description: 'It is connected to only {{ $value }} of them. Open the port for messages between nodes (7404).'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixroutesmissing
      - alert: WasmatrixMirrorDown
        expr: sum by (cluster) (wasmatrix_etcd_mirror_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The etcd mirror of cluster {{ $labels.cluster }} is out of date'
          description: 'etcd is unreachable or rejects writes. The cluster itself is not affected.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixmirrordown
      - alert: WasmatrixCertificateExpires
        expr: wasmatrix_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: 'The node should have renewed it days ago. When it expires, the other nodes reject this one. The log of the node says why.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixcertificateexpires
      - alert: WasmatrixSiteCertificateFails
        # Without the label instance, because another node may take over.
        expr: max by (cluster, host, reason) (max_over_time(wasmatrix_ingress_certificate_failing[2m])) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} gets no certificate for {{ $labels.host }}: {{ $labels.reason }}'
          description: >-
            {{ if eq $labels.reason "dns" }}DNS has no address for this name.
            {{- else if eq $labels.reason "port_closed" }}Port 80 is closed at the address that DNS names.
            {{- else if eq $labels.reason "wrong_server" }}DNS points elsewhere: another server answers.
            {{- else if eq $labels.reason "rate_limit" }}A rate limit of the authority is reached.
            {{- else if eq $labels.reason "authority_down" }}The authority can't be reached.
            {{- else }}The order fails.{{ end }}
            `wasmatrix routes` has the details, and the time of the next attempt.
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixsitecertificatefails
      - alert: WasmatrixSiteCertificateExpires
        expr: wasmatrix_ingress_certificate_life_ratio < 0.1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'A certificate for HTTPS on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its lifetime left'
          description: 'It should have been renewed long ago. When it expires, browsers reject the site. `wasmatrix routes` says why.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixsitecertificateexpires
      - alert: WasmatrixBackupBehind
        expr: max by (cluster) (wasmatrix_backup_age_seconds) > 300
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The last good backup of cluster {{ $labels.cluster }} is {{ $value | humanizeDuration }} old'
          description: 'Later changes would be lost with the hosts. `wasmatrix backup status` says why.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixbackupbehind
      - alert: WasmatrixNoBackup
        expr: max by (cluster) (max_over_time(wasmatrix_backup_missing[2m])) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has data, but no backup'
          description: 'Start one with `wasmatrix backup start URL`.'
          runbook_url: https://github.com/wasmatrix/wasmatrix/blob/main/docs/reference/prometheus-alerts.md#wasmatrixnobackup
