# Alerts of Prometheus for a gossip cluster. All nodes of a cluster are expected under one `job`.
# docs/guides/operations.md says what to do about each.
groups:
  - name: grapevine
    rules:
      - alert: GrapevineNodeNotJoined
        expr: grapevine_joined + grapevine_draining == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has not joined its cluster'
          description: The diagnostic not-joined in its log gives the reason.

      - alert: GrapevineClusterSplit
        expr: max by (job) (grapevine_members{status="alive"}) != min by (job) (grapevine_members{status="alive"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The nodes of {{ $labels.job }} see different members'
          description: Some nodes cannot reach each other. Look for a network problem between the instances with different counts.

      - alert: GrapevineMemberFailed
        expr: max by (job) (grapevine_members{status="failed"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} members of {{ $labels.job }} have failed'
          description: They stopped without leaving the cluster, or cannot be reached.

      - alert: GrapevineMembersUnstable
        expr: max by (job) (increase(grapevine_membership_events_total{kind="recovered"}[15m])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Members of {{ $labels.job }} keep failing and recovering'
          description: The network loses many messages, or processes are blocked for seconds. See grapevine_event_loop_pause_seconds_total.

      - alert: GrapevineProcessBlocked
        expr: increase(grapevine_event_loop_pause_seconds_total[5m]) > 5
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

      - alert: GrapevineErrors
        expr: increase(grapevine_problems_total{severity="error"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} reports errors'
          description: The log of diagnostics$ says what is wrong and what to do.
