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
          summary: "{{ $labels.instance }} does not answer Prometheus"
          action: "See whether the process runs, and the end of its log. With status 401, give Prometheus the value of admin.token."

      - alert: HoldfastRestartsOften
        expr: changes(holdfast_start_time_seconds[30m]) > 2
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times in half an hour"
          action: "The end of the log before each start says why it stopped."

      - alert: HoldfastDiskFull
        expr: holdfast_disk_full == 1
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and new calls are refused"
          action: "Free some space. The server goes on by itself."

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
          summary: "{{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is free, or it will be full in a day"
          action: "Compare holdfast_log_size_bytes and holdfast_store_size_bytes with an earlier day. Shorten the retention, or get a larger disk."

      - alert: HoldfastCheckpointLate
        expr: holdfast_checkpoint_age_seconds > 600
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has had no checkpoint for {{ $value | humanizeDuration }}"
          action: "holdfast health has the error. The log grows until a checkpoint succeeds."

      - alert: HoldfastDiskSlow
        expr: histogram_quantile(0.99, rate(holdfast_log_append_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Writes of {{ $labels.instance }} take {{ $value | humanizeDuration }} until they are durable"
          action: "Every call waits for that. See what else uses the disk."

      # Covers failing or unavailable handlers, blocked queues, deadlocks, hung steps, and forgotten runs and sends (docs/operations/incidents.md). The
      # server has already applied its own delay. Problems of the server itself have separate rules, which also apply to followers.
      - alert: HoldfastIncident
        expr: holdfast_incident{severity="page", kind!~"server|disk"}
        labels: { severity: page }
        annotations:
          summary: >-
            {{ $labels.service }}{{ with $labels.key }}/{{ . }}{{ end }}{{ with $labels.handler }}/{{ . }}{{ end }}:
            {{ $labels.kind }}, and {{ $value }} invocations are hit
          action: "{{ $labels.page }} says who is hit, and has the way out. So does holdfast incidents."

      - alert: HoldfastIncidentCanWait
        expr: holdfast_incident{severity="ticket", kind!~"server|disk"}
        labels: { severity: ticket }
        annotations:
          summary: >-
            {{ $labels.service }}{{ with $labels.key }}/{{ . }}{{ end }}{{ with $labels.handler }}/{{ . }}{{ end }}:
            {{ $labels.kind }}, and {{ $value }} invocations are hit
          action: "{{ $labels.page }} says who is hit, and has the way out. So does holdfast incidents."

      # The next four rules, and the key queues in the fifth, apply only to metrics without incidents, such as those from an embedded
      # engine.metrics().
      - alert: HoldfastHandlersUnreachable
        expr: holdfast_blocked_invocations > 0 unless on (instance) holdfast_incidents
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} invocations of {{ $labels.instance }} wait for handlers that cannot be reached"
          action: "holdfast health names the address. Start the process there, or resume the invocations on another deployment."

      - alert: HoldfastInvocationsPaused
        expr: holdfast_waiting_invocations{reason="paused"} > 0 unless on (instance) holdfast_incidents
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} invocations of {{ $labels.instance }} are paused"
          action: "holdfast invocations list --status paused shows why. Mend the cause, then holdfast invocations resume --status paused."

      - alert: HoldfastInvocationsFail
        expr: >-
          sum by (instance, service, handler) (rate(holdfast_ended_invocations_total{outcome="failed"}[10m]))
          / sum by (instance, service, handler) (rate(holdfast_ended_invocations_total[10m]))
          > 0.1 unless on (instance) holdfast_incidents
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.service }}/{{ $labels.handler }} end with a failure"
          action: "holdfast invocations list --result failure --after 1h shows the errors."

      - alert: HoldfastAttemptsFail
        expr: >-
          sum by (instance, service, handler) (rate(holdfast_attempts_total{outcome="failed"}[10m]))
          / sum by (instance, service, handler) (rate(holdfast_attempts_total[10m]))
          > 0.5 unless on (instance) holdfast_incidents
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Most attempts of {{ $labels.service }}/{{ $labels.handler }} fail and are repeated"
          action: "holdfast invocations list --status backing-off shows the errors."

      - alert: HoldfastQueueStuck
        expr: >-
          holdfast_oldest_waiting_seconds{reason="limit"} > 1800
          or (holdfast_oldest_waiting_seconds{reason="key"} > 1800 unless on (instance) holdfast_incidents)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "An invocation of {{ $labels.instance }} has been in a queue for {{ $value | humanizeDuration }}"
          action: "holdfast invocations list --status queued,ready --order asc shows it, and describe what it waits for."

      - alert: HoldfastRefusesCalls
        expr: >-
          sum by (instance, error) (
            rate(holdfast_ingress_refused_requests_total{error=~"overloaded|disk-full|internal-error"}[5m])
          ) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses calls with {{ $labels.error }}"
          action: "docs/errors.md has the error with the way out."

      - alert: HoldfastThreadBusy
        expr: histogram_quantile(0.95, rate(holdfast_event_loop_delay_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The main thread of {{ $labels.instance }} is {{ $value | humanizeDuration }} late"
          action: "The load is too high for one process, or a handler in it computes without a pause."

      - alert: HoldfastMemoryLow
        expr: holdfast_heap_used_bytes / holdfast_heap_limit_bytes > 0.85
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its JavaScript memory"
          action: "Raise the limit with NODE_OPTIONS=--max-old-space-size=MIB, or lower session.attemptsMax."

      - alert: HoldfastDegraded
        expr: holdfast_problems{code=~"degraded|failed"} > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is {{ $labels.code }}"
          action: "holdfast health says why."

      - alert: HoldfastOutboxStuck
        expr: holdfast_problems{code="outbox-unreachable"} > 0 or on (instance) holdfast_outbox_oldest_seconds > 300
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not start the work that waits in its outbox"
          action: "holdfast health says why. Nothing is lost: the rows wait in the table."

      # These two alerts apply only to servers that share a log.
      - alert: HoldfastNobodyLeads
        expr: sum by (job) (holdfast_cluster_leading) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "No server of {{ $labels.job }} leads, so nothing is accepted"
          action: "The end of each server's log says why it does not: the shared log cannot be reached, for example."

      # Uses the timestamp instead of the counter, because occurrences are missed at server startup, before Prometheus has scraped the
      # counter.
      - alert: HoldfastScheduleMissed
        expr: holdfast_schedule_missed_time_seconds > 0 and time() - holdfast_schedule_missed_time_seconds < 3600
        labels: { severity: ticket }
        annotations:
          summary: "A schedule of {{ $labels.instance }} has missed a time within the last hour"
          action: "holdfast schedules list --missed shows which, describe says why, and backfill runs what was missed."

      - alert: HoldfastAlone
        expr: holdfast_cluster_servers == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is the only server left of its cluster"
          action: "Nobody takes over when it dies. Start another one with the same --log; holdfast cluster shows those that follow."

      # A limit, budget, certificate or disk that will soon affect callers, or a clock that was set back.
      - alert: HoldfastProblem
        expr: holdfast_problems{code!~"degraded|failed|deployment-unavailable|outbox-unreachable|version-unserved"} > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has a problem: {{ $labels.code }}"
          action: "holdfast health says what to do."
