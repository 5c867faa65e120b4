# Prometheus alerts for hosts that run with --metrics. Name this file in rule_files, and the hosts' job `greenroom`.
groups:
  - name: greenroom
    rules:
      - alert: GreenroomHostDown
        expr: up{job="greenroom"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
      - alert: GreenroomDeploymentDown
        expr: >-
          sum by (deployment) (greenroom_deployment_instances{state="running"}) == 0
          and sum by (deployment) (greenroom_deployment_instances) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No host has a healthy instance of {{ $labels.deployment }}.'
      - alert: GreenroomInstanceUnhealthy
        expr: sum by (actor, deployment) (greenroom_deployment_instances{state!="running"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'An instance of {{ $labels.deployment }} on {{ $labels.actor }} is unhealthy or does not start.'
      - alert: GreenroomReleaseReverted
        expr: increase(greenroom_deployment_reverts_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'A release of {{ $labels.deployment }} has failed its trial, and {{ $labels.actor }} has reverted it.'
      - alert: GreenroomReleasesDiffer
        expr: max by (deployment) (greenroom_deployment_release) != min by (deployment) (greenroom_deployment_release)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The hosts of {{ $labels.deployment }} run different releases.'
      - alert: GreenroomCrashing
        expr: increase(greenroom_restarts_total[15m]) > 2
        labels:
          severity: warning
        annotations:
          summary: 'Instances or actors of {{ $labels.actor }} keep crashing.'
      - alert: GreenroomDiskLow
        expr: greenroom_host_disk{kind="free"} / ignoring (kind) greenroom_host_disk{kind="total"} < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.actor }} is over 90% full.'
      - alert: GreenroomPackageReplaced
        expr: greenroom_host_package_replaced > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.actor }} has a new package, but runs the old one. Run 'sudo greenroom install' there."
      - alert: GreenroomStoreUnusable
        expr: greenroom_entity_store_problems > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A replica of {{ $labels.kind }} cannot use its store.'
      - alert: GreenroomWorkParked
        expr: greenroom_entity_timers_parked > 0
        labels:
          severity: warning
        annotations:
          summary: 'Timers or sends of {{ $labels.kind }} have used up their attempts.'
      - alert: GreenroomTimersLate
        expr: greenroom_entity_timers_delay > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Timers of {{ $labels.kind }} run over a minute late.'
      # Paused runs count too, so that no pause is forgotten. Raise the limit for a workflow that works off large batches.
      - alert: GreenroomQueueOld
        expr: max by (kind) (greenroom_workflow_queue_age) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A run of {{ $labels.kind }} has been queued for over 15 minutes. See 'greenroom runs'."
      - alert: GreenroomRunsStuck
        expr: sum by (kind) (greenroom_workflow_runs_stuck) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Runs of {{ $labels.kind }} are stuck. See 'greenroom runs --status stuck'."
