# Alerts of Prometheus for a gossip cluster. All nodes of a cluster are expected under one `job`, and in one `namespace` if they have that label.
# docs/guides/operations.md says what to do about each.
groups:
  - name: grapevine
    rules:
      - alert: GrapevineNodeNotReady
        expr: grapevine_ready + grapevine_draining == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: The diagnostic not-joined or not-ready in its log gives the reason.

      # A node that has joined knows fewer live members than there are such nodes. Equal counts prove nothing: both sides may have the
      # same size. The highest count of a minute hides that Prometheus scrapes the nodes at different moments of a deploy.
      - alert: GrapevineClusterSplit
        expr: |
          min by (job, namespace) (max_over_time(grapevine_members{status="alive"}[1m]) and ignoring (status) grapevine_ready == 1)
          < count by (job, namespace) (grapevine_ready == 1)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'A node of {{ $labels.job }} sees only {{ $value }} live members'
          description: Some nodes cannot reach each other, or have bootstrapped separate clusters. Check the network and the seeds.

      # The nodes remember a failed member for an hour, even if a pod with another name has replaced it. So a process must also be
      # missing: a target stays down, or the cluster has become smaller since the failure.
      - alert: GrapevineMemberFailed
        expr: |
          max by (job, namespace) (grapevine_members{status="failed"}) > 0
          and on (job, namespace) (
            (up == 0 and up offset 1m == 0)
            or (
              max by (job, namespace) (increase(grapevine_membership_events_total{kind="failed"}[10m])) > 0
              and max by (job, namespace) (grapevine_members{status="alive"}) < max by (job, namespace) (grapevine_members{status="alive"} offset 10m)
            )
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'A member of {{ $labels.job }} has failed, and has not been replaced'
          description: It has crashed, hangs, or cannot be reached. "grapevine-rx members --status failed" names it.

      # It counts minutes with a failure, because one partition makes many members fail at once.
      - alert: GrapevineMembersUnstable
        expr: |
          count_over_time(
            max by (job, namespace) (
              grapevine_membership_events_total{kind="failed"} > grapevine_membership_events_total{kind="failed"} offset 1m
            )[15m:1m]
          ) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Members of {{ $labels.job }} have failed in {{ $value }} of the last 15 minutes'
          description: Processes keep crashing, are blocked for seconds, or stop without leave(), or the network keeps failing.

      # The second condition ends the alert when the process is gone.
      - alert: GrapevineProcessBlocked
        expr: increase(grapevine_event_loop_pause_seconds_total[5m]) > 5 and grapevine_event_loop_pause_seconds_total > 5
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} was blocked for {{ $value | humanizeDuration }} within 5 minutes'
          description: Other nodes may report it as failed. Look for long synchronous work, or for a CPU limit.

      - alert: GrapevineWritesWaiting
        expr: grapevine_write_waiting_keys > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} writes more than the cluster can carry'
          description: Its peers see old values of {{ $value }} keys. Write less often, or fewer keys.

      - alert: GrapevineReplicaBehind
        expr: grapevine_replication_lag_seconds > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has waited {{ $value | humanizeDuration }} for the values of a peer'
          description: It shows old values. The diagnostic replication-lag in its log names the peer.

      - alert: GrapevineRelayInUse
        expr: grapevine_relayed_peers > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot connect to {{ $value }} of its live peers'
          description: Its messages take a longer way. The diagnostic relayed in its log names the peers. Check the firewalls, and whether the processes lack CPU.

      # Many errors happen at the start, before the first scrape. increase() does not see those.
      - alert: GrapevineErrors
        expr: |
          grapevine_problems_total{severity="error"} > 0
          and (
            increase(grapevine_problems_total{severity="error"}[10m]) > 0
            or (grapevine_problems_total unless last_over_time(grapevine_problems_total[1h] offset 10m))
          )
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} reports errors'
          description: The log of diagnostics$ says what is wrong and what to do.
