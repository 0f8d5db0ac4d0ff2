# promtool test rules alerts_test.yml
#
# A sample is a minute. The tests compare the series ALERTS, and so every alert that fires.
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: a dead node gives one alert, in its own cluster; labels as from a ServiceMonitor
    interval: 1m
    input_series:
      - series: dynaring_member_up{job="db",namespace="a",pod="db-0",instance="1",cluster_id="a1",member="db-2"}
        values: 1 0x20
      - series: dynaring_member_up{job="db",namespace="a",pod="db-1",instance="2",cluster_id="a1",member="db-2"}
        values: 1 0x20
      - series: dynaring_member_up{job="db",namespace="b",pod="db-0",instance="4",cluster_id="b1",member="db-2"}
        values: 1x21
      - series: dynaring_node_info{job="db",namespace="a",pod="db-0",instance="1",cluster_id="a1",member="db-0"}
        values: 1x21
      - series: dynaring_node_info{job="db",namespace="a",pod="db-2",instance="3",cluster_id="a1",member="db-2"}
        values: 1 stale
      - series: up{job="db",namespace="a",pod="db-2",instance="3"}
        values: 1 0x20
    alert_rule_test:
      - eval_time: 10m
        alertname: DynaringNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: db, namespace: a, cluster_id: a1, member: db-2}
            exp_annotations:
              summary: No other node of db reaches db-2.
              description: Its keys have one replica fewer. Start it again, or replace it.
              runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-node-died
    promql_expr_test:
      - expr: &firing count by (alertname, cluster_id, member) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringNodeDown",cluster_id="a1",member="db-2"}', value: 1}

  - name: a rolling restart gives no alert, although some node is down or starting all the time
    interval: 1m
    input_series:
      - {series: 'dynaring_member_up{instance="3",cluster_id="a1",member="n1"}', values: 1 0x3 1x10}
      - {series: 'dynaring_member_up{instance="3",cluster_id="a1",member="n2"}', values: 1x4 0x3 1x6}
      - {series: 'dynaring_member_up{instance="1",cluster_id="a1",member="n3"}', values: 1 stale _x2 1x3 0x3 1x2}
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1 stale _ 1x12}
      - {series: 'dynaring_node_info{instance="2",cluster_id="a1",member="n2"}', values: 1x4 stale _ 1x8}
      - {series: 'dynaring_node_info{instance="3",cluster_id="a1",member="n3"}', values: 1x8 stale _ 1x4}
      - {series: 'dynaring_ready{instance="1"}', values: 1 stale _ 0 0 1x10}
      - {series: 'dynaring_ready{instance="2"}', values: 1x4 stale _ 0 0 1x6}
      - {series: 'dynaring_ready{instance="3"}', values: 1x8 stale _ 0 0 1x2}
      - {series: 'up{instance="1"}', values: 1 0 0 1x12}
    promql_expr_test:
      - expr: &ever count_over_time(ALERTS{alertstate="firing"}[1d])
        eval_time: 15m
        exp_samples: []

  - name: a cut link gives an alert for each direction, and no node is down
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="db",instance="a1-1",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n2"}', values: 1 0x20}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-2",cluster_id="a1",member="n2"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n1"}', values: 1 0x20}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-3",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n2"}', values: 1x21}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringLinkCut",cluster_id="a1",member="n1"}', value: 1}
          - {labels: '{alertname="DynaringLinkCut",cluster_id="a1",member="n2"}', value: 1}

  - name: a link that is cut one way gives one alert, which names both ends
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="db",instance="a1-1",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n2"}', values: 1 0x20}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-2",cluster_id="a1",member="n2"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-3",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n2"}', values: 1x21}
    alert_rule_test:
      - eval_time: 10m
        alertname: DynaringLinkCut
        exp_alerts:
          - exp_labels: {severity: critical, job: db, cluster_id: a1, from: n1, member: n2}
            exp_annotations:
              summary: The link from n1 to n2 in db is cut.
              description: Both nodes are running, and others reach them. Check the firewalls and routes between them, and stop no node meanwhile.
              runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-link-is-cut
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringLinkCut",cluster_id="a1",member="n2"}', value: 1}

  - name: a node that only Prometheus reaches is down, and no cut link
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="db",instance="a1-1",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n2"}', values: 1 0x20}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-2",cluster_id="a1",member="n2"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n1"}', values: 1 0x20}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n3"}', values: 1 0x20}
      - {series: 'dynaring_node_info{job="db",instance="a1-3",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n2"}', values: 1 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringNodeDown",cluster_id="a1",member="n2"}', value: 1}

  - name: a member that is late to reconnect gives no alert
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="db",instance="a1-1",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n2"}', values: 1 0x3 1x16}
      - {series: 'dynaring_member_up{job="db",instance="a1-1",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-2",cluster_id="a1",member="n2"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-2",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_node_info{job="db",instance="a1-3",cluster_id="a1",member="n3"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n1"}', values: 1x21}
      - {series: 'dynaring_member_up{job="db",instance="a1-3",cluster_id="a1",member="n2"}', values: 1x21}
    promql_expr_test:
      - {expr: *ever, eval_time: 20m, exp_samples: []}

  - name: no alert while nodes wait to found a cluster, nor for one that makes no backups
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",member="n1"}', values: 1x20 stale}
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: _x21 1x200}
      - {series: 'dynaring_ready{instance="1"}', values: 0x20 1x200}
      - {series: 'dynaring_backup_age_seconds{instance="1"}', values: -1x220}
      - {series: 'dynaring_backup_due{instance="1"}', values: 0x220}
      - {series: 'dynaring_backup_failures{instance="1"}', values: 0x220}
    promql_expr_test:
      - {expr: *ever, eval_time: 200m, exp_samples: []}

  - name: a dead cluster (a1, w1 wiped) gives an alert; one that was removed (b1) or founded anew (c1) none
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="a",instance="1",cluster_id="a1",member="n1"}', values: 1 stale}
      - {series: 'dynaring_node_info{job="a",instance="2",cluster_id="a1",member="n2"}', values: 1 stale}
      - {series: 'up{job="a",instance="1"}', values: 1 0x20}
      - {series: 'up{job="a",instance="2"}', values: 1 0x20}
      - {series: 'dynaring_node_info{job="b",instance="3",cluster_id="b1",member="n1"}', values: 1 stale}
      - {series: 'dynaring_node_info{job="c",instance="4",cluster_id="c1",member="n1"}', values: 1 stale}
      - {series: 'dynaring_node_info{job="c",instance="5",cluster_id="c1",member="n2"}', values: 1 stale}
      - {series: 'dynaring_node_info{job="c",instance="4",cluster_id="c2",member="n1"}', values: _ 1x20}
      - {series: 'up{job="c",instance="5"}', values: 1 0x20}
      - {series: 'dynaring_node_info{job="w",instance="6",cluster_id="w1",member="n1"}', values: 1 stale}
      - {series: 'dynaring_node_info{job="w",instance="6",member="n1"}', values: _ 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringClusterDown",cluster_id="a1"}', value: 1}
          - {labels: '{alertname="DynaringClusterDown",cluster_id="w1"}', value: 1}

  - name: an outage gives one alert for the cluster; a full disk only its own
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x40}
      - {series: 'dynaring_node_info{instance="2",cluster_id="a1",member="n2"}', values: 1x40}
      - {series: 'dynaring_ready{instance="1"}', values: 1 0x40}
      - {series: 'dynaring_ready{instance="2"}', values: 1 0x40}
      - {series: 'dynaring_node_info{instance="3",cluster_id="b1",member="n1"}', values: 1x40}
      - {series: 'dynaring_ready{instance="3"}', values: 1 0x40}
      - {series: 'dynaring_disk_full{instance="3"}', values: 0 1x40}
      - {series: 'dynaring_disk_free_bytes{instance="3"}', values: 5x40}
      - {series: 'dynaring_disk_size_bytes{instance="3"}', values: 100x40}
      - {series: 'dynaring_disk_bytes{instance="3"}', values: 90x40}
      - {series: 'dynaring_unavailable_slots{instance="1",cluster_id="a1",slots="64-127"}', values: _ 64x40}
    alert_rule_test:
      - eval_time: 40m
        alertname: DynaringNoQuorum
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: a1}
            exp_annotations:
              summary: 2 of the nodes of  cannot serve every key.
              description: Their clients get errors in the slots 64-127. `dynaring cluster status` says which nodes are missing.
              runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#clients-get-errors
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="DynaringNoQuorum",cluster_id="a1"}', value: 1}
          - {labels: '{alertname="DynaringDiskFull",cluster_id="b1",member="n1"}', value: 1}

  - name: the siblings of two keys grow, and are merged
    interval: 1m
    input_series:
      - {series: 'dynaring_most_siblings{instance="1",cluster_id="a1",key="key \"cart\" in database 0"}', values: 40+1x5 stale}
      - {series: 'dynaring_most_siblings{instance="2",cluster_id="a1",key="key \"other\" in database 0"}', values: 32x5 stale}
      - {series: 'dynaring_most_siblings{instance="3",cluster_id="a1"}', values: 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="DynaringManySiblings",cluster_id="a1"}', value: 1}
    alert_rule_test:
      - eval_time: 5m
        alertname: DynaringManySiblings
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: a1}
            exp_annotations:
              summary: A key of  has 45 siblings.
              description: At --max-siblings, DPUT is refused for key "cart" in database 0. `dynaring cluster status` lists such keys.
              runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-key-has-many-siblings
      - eval_time: 8m
        alertname: DynaringManySiblings

  - name: n1 stays at max-data, and n2 only touches it
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x10}
      - {series: 'dynaring_bound_problem{instance="1"}', values: 1x10}
      - {series: 'dynaring_node_info{instance="2",cluster_id="a1",member="n2"}', values: 1x10}
      - {series: 'dynaring_bound_problem{instance="2"}', values: 0x8 1 1}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringMaxDataReached",cluster_id="a1",member="n1"}', value: 1}

  - name: 2% of commands fail in a1, 0.1% in b1, and c1 is idle
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x20}
      - {series: 'dynaring_commands_total{instance="1"}', values: 0+1000x20}
      - {series: 'dynaring_coordinator_noquorum_total{instance="1"}', values: 0+10x20}
      - {series: 'dynaring_coordinator_uncertain_total{instance="1"}', values: 0+10x20}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="n1"}', values: 1x20}
      - {series: 'dynaring_commands_total{instance="2"}', values: 0+1000x20}
      - {series: 'dynaring_coordinator_noquorum_total{instance="2"}', values: 0+1x20}
      - {series: 'dynaring_coordinator_uncertain_total{instance="2"}', values: 0x20}
      - {series: 'dynaring_node_info{instance="3",cluster_id="c1",member="n1"}', values: 1x20}
      - {series: 'dynaring_commands_total{instance="3"}', values: 0x20}
      - {series: 'dynaring_coordinator_noquorum_total{instance="3"}', values: 0x20}
      - {series: 'dynaring_coordinator_uncertain_total{instance="3"}', values: 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DynaringRequestsFailing",cluster_id="a1"}', value: 1}

  - name: 2% of the scripts are slow in a1; b1 has 0.5% of slow writes, and slow scans; c1 is nearly idle; d1 is slow for five minutes
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{job="db",instance="1",cluster_id="a1",member="n1"}', values: 1x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="read",le="0.1"}', values: 0+100000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="read",le="0.25"}', values: 0+100000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="read",le="+Inf"}', values: 0+100000x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="1",kind="read"}', values: 0+100000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="script",le="0.1"}', values: 0+980x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="script",le="0.25"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="1",kind="script",le="+Inf"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="1",kind="script"}', values: 0+1000x30}
      - {series: 'dynaring_node_info{job="db",instance="2",cluster_id="b1",member="n1"}', values: 1x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="write",le="0.1"}', values: 0+995x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="write",le="0.25"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="write",le="+Inf"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="2",kind="write"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="keyspace",le="0.1"}', values: 0x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="keyspace",le="0.25"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="2",kind="keyspace",le="+Inf"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="2",kind="keyspace"}', values: 0+1000x30}
      - {series: 'dynaring_node_info{job="db",instance="3",cluster_id="c1",member="n1"}', values: 1x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="3",kind="write",le="0.1"}', values: 0x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="3",kind="write",le="0.25"}', values: 0+10x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="3",kind="write",le="+Inf"}', values: 0+10x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="3",kind="write"}', values: 0+10x30}
      - {series: 'dynaring_node_info{job="db",instance="4",cluster_id="d1",member="n1"}', values: 1x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="4",kind="write",le="0.1"}', values: 0+1000x10 10000x4 11000+1000x14}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="4",kind="write",le="0.25"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_bucket{job="db",instance="4",kind="write",le="+Inf"}', values: 0+1000x30}
      - {series: 'dynaring_command_duration_seconds_count{job="db",instance="4",kind="write"}', values: 0+1000x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: DynaringHighLatency
        exp_alerts:
          - exp_labels: {severity: warning, job: db, cluster_id: a1}
            exp_annotations:
              summary: The p99 latency is over 100 ms at 1 of the nodes of db.
              description: Reads, writes, transactions or scripts are slow. Start with `dynaring cluster status` and DCLUSTER SLOWLOG.
              runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/slow.md#find-the-cause
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="DynaringHighLatency",cluster_id="a1"}', value: 1}

  - name: n1 fills its disk; n2 is small, on a disk that others have filled
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x40}
      - {series: 'dynaring_disk_full{instance="1"}', values: 0x40}
      - {series: 'dynaring_disk_free_bytes{instance="1"}', values: 15x40}
      - {series: 'dynaring_disk_size_bytes{instance="1"}', values: 100x40}
      - {series: 'dynaring_disk_bytes{instance="1"}', values: 80x40}
      - {series: 'dynaring_node_info{instance="2",cluster_id="a1",member="n2"}', values: 1x40}
      - {series: 'dynaring_disk_full{instance="2"}', values: 0x40}
      - {series: 'dynaring_disk_free_bytes{instance="2"}', values: 15x40}
      - {series: 'dynaring_disk_size_bytes{instance="2"}', values: 100x40}
      - {series: 'dynaring_disk_bytes{instance="2"}', values: 1x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="DynaringDiskLow",cluster_id="a1",member="n1"}', value: 1}

  - name: the backup of a1 hangs; that of b1 is weekly; those of c1 follow each other without a pause
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x130}
      - {series: 'dynaring_backup_age_seconds{instance="1"}', values: 86400+60x130}
      - {series: 'dynaring_backup_due{instance="1"}', values: 1x130}
      - {series: 'dynaring_backup_failures{instance="1"}', values: 0x130}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="n1"}', values: 1x130}
      - {series: 'dynaring_backup_age_seconds{instance="2"}', values: 500000+60x130}
      - {series: 'dynaring_backup_due{instance="2"}', values: 0x130}
      - {series: 'dynaring_backup_failures{instance="2"}', values: 0x130}
      - {series: 'dynaring_node_info{instance="3",cluster_id="c1",member="n1"}', values: 1x130}
      - {series: 'dynaring_backup_age_seconds{instance="3"}', values: 3600+60x59 3600+60x59 3600+60x10}
      - {series: 'dynaring_backup_due{instance="3"}', values: 1x130}
      - {series: 'dynaring_backup_failures{instance="3"}', values: 0x130}
    promql_expr_test:
      - expr: *firing
        eval_time: 130m
        exp_samples:
          - {labels: '{alertname="DynaringBackupOld",cluster_id="a1"}', value: 1}

  - name: the last backup of a1 has lost its keys; those of b1 have begun to fail, which is another alert
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x20}
      - {series: 'dynaring_backup_problems{instance="1"}', values: 1x20}
      - {series: 'dynaring_backup_due{instance="1"}', values: 0x20}
      - {series: 'dynaring_backup_failures{instance="1"}', values: 0x20}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="n1"}', values: 1x20}
      - {series: 'dynaring_backup_problems{instance="2"}', values: 1x20}
      - {series: 'dynaring_backup_due{instance="2"}', values: 1x20}
      - {series: 'dynaring_backup_failures{instance="2"}', values: 3x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DynaringBackupProblem",cluster_id="a1"}', value: 1}

  - name: lag is an alert of its own only if no dead node or full disk explains it
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x40}
      - {series: 'dynaring_replica_lag_seconds{instance="1",peer="n2"}', values: 700+60x40}
      - {series: 'dynaring_replica_lag_seconds{instance="1",peer="n3"}', values: 700+60x40}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="n1"}', values: 1x40}
      - {series: 'dynaring_replica_lag_seconds{instance="2",peer="n2"}', values: 700+60x40}
      - {series: 'dynaring_member_up{instance="2",cluster_id="b1",member="n2"}', values: 0x40}
      - {series: 'dynaring_node_info{instance="3",cluster_id="c1",member="n1"}', values: 1x40}
      - {series: 'dynaring_replica_lag_seconds{instance="3",peer="n2"}', values: 700+60x40}
      - {series: 'dynaring_disk_full{instance="3"}', values: 1x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="DynaringReplicationLag",cluster_id="a1"}', value: 1}
          - {labels: '{alertname="DynaringNodeDown",cluster_id="b1",member="n2"}', value: 1}
          - {labels: '{alertname="DynaringDiskFull",cluster_id="c1",member="n1"}', value: 1}

  - name: damaged rows, lost keys, and a certificate that expires
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x20}
      - {series: 'dynaring_damaged_rows_total{instance="1"}', values: 0 0 3x20}
      - {series: 'dynaring_node_info{instance="2",cluster_id="a1",member="n2"}', values: 1x20}
      - {series: 'dynaring_damaged_lost{instance="2"}', values: 1x20}
      - {series: 'dynaring_certificate_expiring{instance="2"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DynaringDataDamaged",cluster_id="a1",member="n1"}', value: 1}
          - {labels: '{alertname="DynaringDataDamaged",cluster_id="a1",member="n2"}', value: 1}
          - {labels: '{alertname="DynaringCertificateExpiring",cluster_id="a1",member="n2"}', value: 1}

  - name: a site that is away (a1), held (b1) or lagging (c1) gives one alert; one that only a single node misses (d1) none
    interval: 1m
    input_series:
      - {series: 'dynaring_site_up{instance="1",cluster_id="a1",from="east",site="west"}', values: 0x70}
      - {series: 'dynaring_site_suspended{instance="1",cluster_id="a1",from="east",site="west"}', values: 1x70}
      - {series: 'dynaring_site_lag_seconds{instance="1",cluster_id="a1",from="east",site="west"}', values: 0+60x70}
      - {series: 'dynaring_site_up{instance="2",cluster_id="b1",from="east",site="west"}', values: 1x70}
      - {series: 'dynaring_site_suspended{instance="2",cluster_id="b1",from="east",site="west"}', values: 1x70}
      - {series: 'dynaring_site_lag_seconds{instance="2",cluster_id="b1",from="east",site="west"}', values: 0+60x70}
      - {series: 'dynaring_site_up{instance="3",cluster_id="c1",from="east",site="west"}', values: 1x70}
      - {series: 'dynaring_site_suspended{instance="3",cluster_id="c1",from="east",site="west"}', values: 0x70}
      - {series: 'dynaring_site_lag_seconds{instance="3",cluster_id="c1",from="east",site="west"}', values: 0+60x70}
      - {series: 'dynaring_site_up{instance="4",cluster_id="d1",from="east",site="west"}', values: 0x70}
      - {series: 'dynaring_site_up{instance="5",cluster_id="d1",from="east",site="west"}', values: 1x70}
    promql_expr_test:
      - expr: &firing_sites count by (alertname, cluster_id, site) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="DynaringSiteAway",cluster_id="a1",site="west"}', value: 1}
          - {labels: '{alertname="DynaringSiteSuspended",cluster_id="b1",site="west"}', value: 1}
          - {labels: '{alertname="DynaringSiteLag",cluster_id="c1",site="west"}', value: 1}

  - name: a new site (a1) may load for hours; one that loads again (b1) is an outage, and so is a home that does not arrive (c1)
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="w1"}', values: 1x370}
      - {series: 'dynaring_ready{instance="1"}', values: 0x370}
      - {series: 'dynaring_site_loading{instance="1",cluster_id="a1",from="west",site="west"}', values: 1x370}
      - {series: 'dynaring_site_up{instance="4",cluster_id="a1",from="east",site="west"}', values: 1x370}
      - {series: 'dynaring_site_lag_seconds{instance="4",cluster_id="a1",from="east",site="west"}', values: 0+60x370}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="w1"}', values: 1x30}
      - {series: 'dynaring_ready{instance="2"}', values: 1x5 0x24}
      - {series: 'dynaring_site_loading{instance="2",cluster_id="b1",from="west",site="west"}', values: 0x5 1x24}
      - {series: 'dynaring_site_home_moving{instance="3",cluster_id="c1",from="east",site="west"}', values: 1x30}
    promql_expr_test:
      - expr: *firing_sites
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="DynaringNoQuorum",cluster_id="b1"}', value: 1}
          - {labels: '{alertname="DynaringHomeMoving",cluster_id="c1",site="west"}', value: 1}
      - expr: *firing_sites
        eval_time: 370m
        exp_samples:
          - {labels: '{alertname="DynaringSiteLoading",cluster_id="a1",site="west"}', value: 1}

  - name: stalled work (a1) gives an alert, unless a dead node explains it (b1), or it soon resumes (c1)
    interval: 1m
    input_series:
      - {series: 'dynaring_node_info{instance="1",cluster_id="a1",member="n1"}', values: 1x10}
      - {series: 'dynaring_stalled_jobs{instance="1"}', values: 0 2x9}
      - {series: 'dynaring_node_info{instance="2",cluster_id="b1",member="n1"}', values: 1x10}
      - {series: 'dynaring_stalled_jobs{instance="2"}', values: 0 2x9}
      - {series: 'dynaring_member_up{instance="2",cluster_id="b1",member="n2"}', values: 0x10}
      - {series: 'dynaring_node_info{instance="3",cluster_id="c1",member="n1"}', values: 1x10}
      - {series: 'dynaring_stalled_jobs{instance="3"}', values: 1x3 0x2 1x3}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DynaringWorkStalled",cluster_id="a1",member="n1"}', value: 1}
          - {labels: '{alertname="DynaringNodeDown",cluster_id="b1",member="n2"}', value: 1}
