# Alerts for Holdfast. docs/reference/metrics.md describes each metric and what to do about it.
# `severity` is `page` if callers are affected or soon will be, and `ticket` if the problem can wait until morning.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job="holdfast"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not responding to Prometheus scrapes"
          action: "Check that the process is running, and read the end of its log. If scrapes fail with status 401, configure Prometheus with the value of admin.token."

      - alert: HoldfastRestartsOften
        expr: changes(holdfast_start_time_seconds[30m]) > 2
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times in the last 30 minutes"
          action: "Read the log lines before each restart to find out why the server stopped."

      - alert: HoldfastDiskFull
        expr: holdfast_disk_full == 1
        labels: { severity: page }
        annotations:
          summary: "The disk on {{ $labels.instance }} is full, and new calls are being rejected"
          action: "Free up disk space. The server resumes automatically."

      - alert: HoldfastDiskFillsUp
        expr: >-
          holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.1
          or (
            holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.4
            and predict_linear(holdfast_disk_free_bytes[3h], 86400) < 0
          )
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The disk on {{ $labels.instance }} is almost full or will fill up within a day ({{ $value | humanizePercentage }} free)"
          action: "Compare holdfast_log_size_bytes and holdfast_store_size_bytes with their earlier values. Shorten the retention period, or increase the disk size."

      - alert: HoldfastCheckpointLate
        expr: holdfast_checkpoint_age_seconds > 600
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has not completed a checkpoint for {{ $value | humanizeDuration }}"
          action: "Run `holdfast health` to see the error. The log grows until a checkpoint succeeds."

      - alert: HoldfastDiskSlow
        expr: histogram_quantile(0.99, rate(holdfast_log_append_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Log writes on {{ $labels.instance }} take {{ $value | humanizeDuration }} to become durable (p99)"
          action: "This latency affects every call. Check whether other processes are using the disk."

      # Covers failing or unavailable handlers, blocked queues, deadlocks, hung steps, and forgotten runs and sends (docs/operations/incidents.md). The
      # server has already applied its own delay. Problems of the server itself have separate rules, which also apply to followers.
      - alert: HoldfastIncident
        expr: holdfast_incident{severity="page", kind!~"server|disk"}
        labels: { severity: page }
        annotations:
          summary: >-
            {{ $labels.service }}{{ with $labels.key }}/{{ . }}{{ end }}{{ with $labels.handler }}/{{ . }}{{ end }}:
            "{{ $labels.kind }}" incident affecting {{ $value }} invocation{{ if ne $value 1.0 }}s{{ end }}
          action: "For the impact and suggested fix, open {{ $labels.page }} or run `holdfast incidents`."

      - alert: HoldfastIncidentCanWait
        expr: holdfast_incident{severity="ticket", kind!~"server|disk"}
        labels: { severity: ticket }
        annotations:
          summary: >-
            {{ $labels.service }}{{ with $labels.key }}/{{ . }}{{ end }}{{ with $labels.handler }}/{{ . }}{{ end }}:
            "{{ $labels.kind }}" incident affecting {{ $value }} invocation{{ if ne $value 1.0 }}s{{ end }}
          action: "For the impact and suggested fix, open {{ $labels.page }} or run `holdfast incidents`."

      # The next four rules, and the key queues in the fifth, apply only to metrics without incidents, such as those from an embedded
      # engine.metrics().
      - alert: HoldfastHandlersUnreachable
        expr: holdfast_blocked_invocations > 0 unless on (instance) holdfast_incidents
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} invocation{{ if ne $value 1.0 }}s{{ end }} waiting for unreachable handlers"
          action: "Run `holdfast health` to find the address. Start the handler process at that address, or resume the invocations on another deployment."

      - alert: HoldfastInvocationsPaused
        expr: holdfast_waiting_invocations{reason="paused"} > 0 unless on (instance) holdfast_incidents
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} paused invocation{{ if ne $value 1.0 }}s{{ end }}"
          action: "Run `holdfast invocations list --status paused` to find the cause. Fix it, then run `holdfast invocations resume --status paused`."

      - alert: HoldfastInvocationsFail
        expr: >-
          sum by (instance, service, handler) (rate(holdfast_ended_invocations_total{outcome="failed"}[10m]))
          / sum by (instance, service, handler) (rate(holdfast_ended_invocations_total[10m]))
          > 0.1 unless on (instance) holdfast_incidents
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.service }}/{{ $labels.handler }} invocations are failing"
          action: "Run `holdfast invocations list --result failure --after 1h` to see the errors."

      - alert: HoldfastAttemptsFail
        expr: >-
          sum by (instance, service, handler) (rate(holdfast_attempts_total{outcome="failed"}[10m]))
          / sum by (instance, service, handler) (rate(holdfast_attempts_total[10m]))
          > 0.5 unless on (instance) holdfast_incidents
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Most attempts to run {{ $labels.service }}/{{ $labels.handler }} are failing and being retried"
          action: "Run `holdfast invocations list --status backing-off` to see the errors."

      - alert: HoldfastQueueStuck
        expr: >-
          holdfast_oldest_waiting_seconds{reason="limit"} > 1800
          or (holdfast_oldest_waiting_seconds{reason="key"} > 1800 unless on (instance) holdfast_incidents)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "An invocation on {{ $labels.instance }} has been queued for {{ $value | humanizeDuration }}"
          action: "Run `holdfast invocations list --status queued,ready --order asc` to find it, and `holdfast invocations describe ID` to see what it is waiting for."

      - alert: HoldfastRefusesCalls
        expr: >-
          sum by (instance, error) (
            rate(holdfast_ingress_refused_requests_total{error=~"overloaded|disk-full|internal-error"}[5m])
          ) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is rejecting calls with the error {{ $labels.error }}"
          action: "Look up the error code in docs/errors.md for the suggested fix."

      - alert: HoldfastThreadBusy
        expr: histogram_quantile(0.95, rate(holdfast_event_loop_delay_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The event loop delay on {{ $labels.instance }} is {{ $value | humanizeDuration }} (p95)"
          action: "Check whether the load is too high for one process, or an in-process handler is blocking the event loop."

      - alert: HoldfastMemoryLow
        expr: holdfast_heap_used_bytes / holdfast_heap_limit_bytes > 0.85
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its JavaScript heap limit"
          action: "Raise the limit with NODE_OPTIONS=--max-old-space-size=MIB, or lower session.attemptsMax."

      - alert: HoldfastDegraded
        expr: holdfast_problems{code=~"degraded|failed"} > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is in a {{ $labels.code }} state"
          action: "Run `holdfast health` to find the cause."

      - alert: HoldfastOutboxStuck
        expr: holdfast_problems{code="outbox-unreachable"} > 0 or on (instance) holdfast_outbox_oldest_seconds > 300
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not processing the pending rows in its outbox"
          action: "Run `holdfast health` to find the cause. No work is lost, because the rows remain in the outbox table."

      - alert: HoldfastSubscriptionFailing
        expr: holdfast_problems{code="subscription-failing"} > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not reading a Kafka topic"
          action: "Run `holdfast subscriptions list` to find the cause. The records remain in Kafka until its retention deletes them."

      # A ticket, because anyone can send forged requests.
      - alert: HoldfastWebhookRejectsDeliveries
        expr: holdfast_problems{code="webhook-deliveries-rejected"} > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "A webhook on {{ $labels.instance }} is rejecting all deliveries"
          action: "Run `holdfast health` to find the handler and the error. Fix it, and then ask the provider to redeliver."

      # These two alerts apply only to servers that share a log.
      - alert: HoldfastNobodyLeads
        # A partition has no holdfast_cluster_leading while none of its copies is running.
        expr: >-
          sum by (job, partition) (holdfast_cluster_leading) == 0
          or (max by (job, partition) (holdfast_partition_up) == 0 and on (job) holdfast_cluster_leading)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Cluster {{ $labels.job }} has no leader and cannot accept calls"
          action: "Read the end of each server's log to find the cause. For example, the shared log may be unreachable."

      # Uses the timestamp instead of the counter, because occurrences are missed at server startup, before Prometheus has scraped the
      # counter.
      - alert: HoldfastScheduleMissed
        expr: holdfast_schedule_missed_time_seconds > 0 and time() - holdfast_schedule_missed_time_seconds < 3600
        labels: { severity: ticket }
        annotations:
          summary: "A schedule on {{ $labels.instance }} missed an occurrence in the last hour"
          action: "Run `holdfast schedules list --missed` to find the schedule. Use `holdfast schedules describe` to see the cause, and `holdfast schedules backfill` to run the missed occurrences."

      - alert: HoldfastAlone
        expr: holdfast_cluster_servers == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is the only server left {{ if $labels.partition }}with a copy of partition {{ $labels.partition }}{{ else }}in its cluster{{ end }}"
          action: "No server can take over immediately if this one fails. Start another server with the same --log option. Run `holdfast cluster` to list the followers."

      # A limit, budget, certificate or disk that will soon affect callers, or a clock that was set back.
      - alert: HoldfastProblem
        expr: holdfast_problems{code!~"cluster-no-followers|degraded|failed|deployment-unavailable|outbox-unreachable|subscription-failing|version-unserved|webhook-deliveries-rejected"} > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has a problem: {{ $labels.code }}"
          action: "Run `holdfast health` to see the suggested fix."
