# Alert rules for dynaring. They assume no job name, and fit any number of clusters.
#
# critical: clients get errors, or one more failure means that they do. warning: act within a day.
#
# Nodes are grouped by cluster_id, which they report themselves; job, namespace and cluster are
# kept for routing, if the targets have them. A rule about one node takes the node's name and
# cluster from dynaring_node_info. Every `for` outlasts the restart of a node.
groups:
  - name: dynaring
    rules:
      # The other members are the witnesses, so a dead node gives one alert, and a node that only
      # Prometheus cannot reach gives none.
      - alert: DynaringNodeDown
        expr: max by (job, namespace, cluster, cluster_id, member) (dynaring_member_up) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No other node of {{ $labels.job }} reaches {{ $labels.member }}.
          description: Its keys have one replica fewer. Start it again, or replace it.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-node-died

      # One alert for each direction. Others have to reach both ends: a node that is dead, frozen or cut off
      # from all gives DynaringNodeDown instead.
      - alert: DynaringLinkCut
        expr: |
          group by (job, namespace, cluster, cluster_id, from, member) (
            (dynaring_member_up == 0 and on (cluster_id, member) dynaring_member_up == 1)
            * ignoring (member, from) group_left (from) group without (member, version) (
              label_replace(dynaring_node_info and on (cluster_id, member) dynaring_member_up == 1, "from", "$1", "member", "(.*)")
            )
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The link from {{ $labels.from }} to {{ $labels.member }} in {{ $labels.job }} is cut.
          description: Both nodes are running, and others reach them. Check the firewalls and routes between them, and stop no node meanwhile.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-link-is-cut

      # No witness is left. A cluster gives no alert if it was taken out of the scrape configuration,
      # or a new one was founded at its addresses.
      - alert: DynaringClusterDown
        expr: |
          group by (job, namespace, cluster, cluster_id) (
            last_over_time(dynaring_node_info{cluster_id!=""}[1d])
          )
          unless on (cluster_id) (
            last_over_time(dynaring_node_info[1d])
            and on (job, namespace, cluster, instance) dynaring_node_info{cluster_id!=""}
          )
          and on (job, namespace, cluster) (up == 0 or dynaring_node_info{cluster_id=""})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No member of {{ $labels.job }} answers Prometheus.
          description: Start the nodes again. If they run, check the network and the credentials of Prometheus.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-node-died

      # The window keeps nodes that restart one after another from adding up to one long outage.
      # A new site, which has never served, is no outage.
      - alert: DynaringNoQuorum
        expr: |
          count by (job, namespace, cluster, cluster_id) (
            dynaring_node_info{cluster_id!=""} and ignoring (cluster_id, member, version)
            (
              max_over_time(dynaring_ready[2m]) == 0 unless max_over_time(dynaring_disk_full[2m]) == 1
              unless (max_over_time(dynaring_ready[1d]) == 0 and ignoring (cluster_id, from, site) dynaring_site_loading == 1)
            )
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} of the nodes of {{ $labels.job }} cannot serve every key."
          description: >-
            Their clients get errors
            {{- with printf "topk(1, dynaring_unavailable_slots{cluster_id='%s'} > 0)" $labels.cluster_id | query }}
            in the slots {{ . | first | label "slots" }}{{ end }}.
            `dynaring cluster status` says which nodes are missing.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#clients-get-errors

      - alert: DynaringRequestsFailing
        expr: |
          count by (job, namespace, cluster, cluster_id) (
            dynaring_node_info and ignoring (cluster_id, member, version)
            rate(dynaring_coordinator_noquorum_total[5m]) + rate(dynaring_coordinator_uncertain_total[5m])
              > 0.01 * rate(dynaring_commands_total[5m])
          )
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Over 1% of commands fail at {{ $value }} of the nodes of {{ $labels.job }}.
          description: Clients get NOQUORUM or UNCERTAIN, because replicas are missing or too slow.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#clients-get-errors

      # Each kind of command counts by itself, so that many fast reads do not hide a slow queue. Below one
      # command a second, a p99 means little. Set the 0.1 seconds to what your clients need.
      - alert: DynaringHighLatency
        expr: |
          count by (job, namespace, cluster, cluster_id) (
            dynaring_node_info and ignoring (cluster_id, member, version, kind) (
              histogram_quantile(0.99, rate(dynaring_command_duration_seconds_bucket{kind=~"read|write|transaction|script"}[5m])) > 0.1
              and rate(dynaring_command_duration_seconds_count[5m]) > 1
            )
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The p99 latency is over 100 ms at {{ $value }} of the nodes of {{ $labels.job }}.
          description: Reads, writes, transactions or scripts are slow. Start with `dynaring cluster status` and DCLUSTER SLOWLOG.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/slow.md#find-the-cause

      - alert: DynaringManySiblings
        expr: max by (job, namespace, cluster, cluster_id) (dynaring_most_siblings) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A key of {{ $labels.job }} has {{ $value }} siblings.
          description: >-
            At --max-siblings, DPUT is refused
            {{- with printf "topk(1, dynaring_most_siblings{cluster_id='%s'} > 0)" $labels.cluster_id | query }}
            for {{ . | first | label "key" }}{{ end }}.
            `dynaring cluster status` lists such keys.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-key-has-many-siblings

      - alert: DynaringDiskFull
        expr: dynaring_node_info and ignoring (cluster_id, member, version) dynaring_disk_full == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.member }} in {{ $labels.job }} is full.
          description: The node refuses writes. Delete keys, free space, or enlarge the disk.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-disk-is-full

      - alert: DynaringMaxDataReached
        expr: dynaring_node_info and ignoring (cluster_id, member, version) dynaring_bound_problem == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} in {{ $labels.job }} cannot stay within max-data.
          description: Writes get OOM or are slowed, or tombstones fill the disk. dynaring cluster status says which.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#max-data-is-reached

      # The comparison with the node's own data spares a small node on a large shared disk.
      - alert: DynaringDiskLow
        expr: |
          dynaring_node_info and ignoring (cluster_id, member, version) (
            dynaring_disk_free_bytes < 0.2 * dynaring_disk_size_bytes
            and dynaring_disk_free_bytes < dynaring_disk_bytes
            and dynaring_disk_full == 0
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Under 20% of the disk of {{ $labels.member }} in {{ $labels.job }} is free.
          description: Enlarge the disk, or add a node, before writes are refused.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-disk-is-full

      # "Old" follows --backup-schedule, whatever it is. The age falls with each stored backup, which
      # restarts the wait. Raise `for` if one backup takes longer than this.
      - alert: DynaringBackupOld
        expr: |
          group by (job, namespace, cluster, cluster_id) (
            dynaring_node_info{cluster_id!=""} and ignoring (cluster_id, member, version)
            (dynaring_backup_due + dynaring_backup_failures > 0 unless resets(dynaring_backup_age_seconds[5m]) > 0)
          )
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: The last backup of {{ $labels.job }} is too old.
          description: Backups fail or hang. `dynaring cluster status` names the cause.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-backup-is-old

      # Backups are made, but one has lost most keys or cannot be verified, or a dump file is stale.
      - alert: DynaringBackupProblem
        expr: |
          group by (job, namespace, cluster, cluster_id) (
            dynaring_node_info{cluster_id!=""} and ignoring (cluster_id, member, version)
            (dynaring_backup_problems > 0 unless dynaring_backup_due + dynaring_backup_failures > 0)
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A backup of {{ $labels.job }} needs attention.
          description: It may have lost keys, or be unverified. `dynaring cluster status` says what to do.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-backup-needs-attention

      # A node that is down or full always lags, and has an alert of its own.
      - alert: DynaringReplicationLag
        expr: |
          group by (job, namespace, cluster, cluster_id) (
            dynaring_node_info and ignoring (cluster_id, member, version, peer) dynaring_replica_lag_seconds > 600
          )
          unless on (cluster_id) (
            max by (cluster_id, member) (dynaring_member_up) == 0
            or dynaring_node_info and ignoring (cluster_id, member, version) dynaring_disk_full == 1
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Replicas in {{ $labels.job }} lag by over ten minutes, although all nodes are up.
          description: Some writes may have fewer replicas than they should.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#replicas-lag

      # A node that is down or full, and a site that is away, stall work too, and have alerts of their own.
      - alert: DynaringWorkStalled
        expr: |
          (dynaring_node_info and ignoring (cluster_id, member, version) dynaring_stalled_jobs > 0)
          unless on (cluster_id) (
            max by (cluster_id, member) (dynaring_member_up) == 0
            or max by (cluster_id, from, site) (dynaring_site_up) == 0
            or dynaring_node_info and ignoring (cluster_id, member, version) dynaring_disk_full == 1
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Background work of {{ $labels.member }} in {{ $labels.job }} makes no progress.
          description: A change of members or sites, a handoff, a repair or tombstone collection keeps failing. `dynaring cluster status` has the error.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#background-work-is-stalled

      - alert: DynaringDataDamaged
        expr: |
          dynaring_node_info and ignoring (cluster_id, member, version)
          (increase(dynaring_damaged_rows_total[1h]) > 0 or dynaring_damaged_lost > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} in {{ $labels.job }} has found damaged data."
          description: Its disk or its memory may be failing.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#rows-are-damaged

      - alert: DynaringCertificateExpiring
        expr: dynaring_node_info and ignoring (cluster_id, member, version) dynaring_certificate_expiring == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.member }} in {{ $labels.job }} is about to expire.
          description: Issue a new one. `dynaring cluster status` names the certificate and the date.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/tls.md#renewal

      # A cut gives one alert in each direction. The nodes of a site that is down give none of their own.
      - alert: DynaringSiteAway
        expr: max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_up) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Site {{ $labels.from }} of {{ $labels.job }} does not reach site {{ $labels.site }}.
          description: The link is cut, or the site is down. New writes stay in one site, and databases with a home there cannot be written.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-site-is-away

      # Only the suspension by an operator lasts while the site answers.
      - alert: DynaringSiteSuspended
        expr: |
          max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_suspended) == 1
          and max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_up) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Replication from site {{ $labels.from }} to site {{ $labels.site }} of {{ $labels.job }} is suspended.
          description: The sites drift apart until an operator resumes it.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-site-is-suspended

      - alert: DynaringSiteLag
        expr: |
          max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_lag_seconds) > 60
          and max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_up) == 1
          unless max by (job, namespace, cluster, cluster_id, from, site) (dynaring_site_suspended) == 1
          unless on (cluster_id, site) dynaring_site_loading == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Site {{ $labels.site }} of {{ $labels.job }} lags over a minute behind site {{ $labels.from }}.
          description: Its clients read old values, and these writes are lost if their site is.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-site-lags

      # Raise `for` if your data take longer to cross the link.
      - alert: DynaringSiteLoading
        expr: max by (job, namespace, cluster, cluster_id, site) (dynaring_site_loading) == 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: Site {{ $labels.site }} of {{ $labels.job }} is still loading.
          description: It serves no clients, and no site collects tombstones. `dynaring cluster status` says what it waits for.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-change-of-sites-is-stuck

      - alert: DynaringHomeMoving
        expr: max by (job, namespace, cluster, cluster_id, site) (dynaring_site_home_moving) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The move of a home to site {{ $labels.site }} of {{ $labels.job }} does not end.
          description: Writes to its databases get READONLY in every site. `dynaring cluster status` says what it waits for.
          runbook_url: https://github.com/dynaring/dynaring/blob/main/docs/operate/troubleshooting.md#a-change-of-sites-is-stuck
