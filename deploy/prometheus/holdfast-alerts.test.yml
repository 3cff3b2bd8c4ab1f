# promtool test rules holdfast-alerts.test.yml
rule_files: [holdfast-alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy server raises no alert
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="a"}', values: "1x60" }
      - { series: 'holdfast_start_time_seconds{instance="a"}', values: "1000x60" }
      - { series: 'holdfast_disk_full{instance="a"}', values: "0x60" }
      - { series: 'holdfast_disk_free_bytes{instance="a"}', values: "500x60" }
      - { series: 'holdfast_disk_size_bytes{instance="a"}', values: "1000x60" }
      - { series: 'holdfast_problems{instance="a",code="degraded"}', values: "0x60" }
      - { series: 'holdfast_checkpoint_age_seconds{instance="a"}', values: "9x60" }
      - { series: 'holdfast_blocked_invocations{instance="a"}', values: "0x60" }
      - { series: 'holdfast_ended_invocations_total{instance="a",outcome="succeeded"}', values: "0+100x60" }
      - { series: 'holdfast_ended_invocations_total{instance="a",outcome="failed"}', values: "0+1x60" }
      - { series: 'holdfast_ingress_refused_requests_total{instance="a",error="overloaded"}', values: "3x60" }
      - { series: 'holdfast_oldest_waiting_seconds{instance="a",reason="event"}', values: "1000000x60" }
      # Another server takes over after 30 minutes, and the previous leader is down for two minutes.
      - { series: 'holdfast_cluster_leading{job="holdfast",instance="a"}', values: "1x29 _x2 0x29" }
      - { series: 'holdfast_cluster_leading{job="holdfast",instance="b"}', values: "0x29 1x31" }
      - { series: 'holdfast_cluster_servers{job="holdfast",instance="a"}', values: "2x29" }
      - { series: 'holdfast_cluster_servers{job="holdfast",instance="b"}', values: "_x30 1x2 2x29" }
    promql_expr_test:
      - { expr: "count(ALERTS) or vector(0)", eval_time: 1h, exp_samples: [{ labels: "{}", value: 0 }] }

  - name: downtime, a full disk, restarts and rejected calls raise pages
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="a"}', values: "1 0x10" }
      - { series: 'holdfast_disk_full{instance="b"}', values: "0 1x10" }
      - { series: 'holdfast_start_time_seconds{instance="b"}', values: "1 2 3 4 4x6" }
      - {
          series: 'holdfast_ingress_refused_requests_total{instance="b",error="overloaded"}',
          values: "0+5x10",
        }
      - {
          series: 'holdfast_ingress_refused_requests_total{instance="b",error="handler-not-found"}',
          values: "0+5x10",
        }
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing", severity="page"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="HoldfastDown", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastDiskFull", instance="b"}', value: 1 }
          - { labels: '{alertname="HoldfastRestartsOften", instance="b"}', value: 1 }
          - { labels: '{alertname="HoldfastRefusesCalls", instance="b"}', value: 1 }

  - name: non-urgent problems raise tickets
    interval: 1m
    input_series:
      - { series: 'holdfast_disk_free_bytes{instance="low"}', values: "90x60" }
      - { series: 'holdfast_disk_size_bytes{instance="low"}', values: "1000x60" }
      - { series: 'holdfast_disk_free_bytes{instance="shrinks"}', values: "380-1x60" }
      - { series: 'holdfast_disk_size_bytes{instance="shrinks"}', values: "1000x60" }
      - { series: 'holdfast_checkpoint_age_seconds{instance="a"}', values: "0+60x60" }
      - { series: 'holdfast_oldest_waiting_seconds{instance="a",reason="limit"}', values: "0+60x60" }
      - { series: 'holdfast_log_append_seconds_bucket{instance="a",le="0.25"}', values: "0+10x60" }
      - { series: 'holdfast_log_append_seconds_bucket{instance="a",le="0.5"}', values: "0+100x60" }
      - { series: 'holdfast_log_append_seconds_bucket{instance="a",le="+Inf"}', values: "0+100x60" }
      - { series: 'holdfast_event_loop_delay_seconds_bucket{instance="a",le="0.1"}', values: "0+10x60" }
      - { series: 'holdfast_event_loop_delay_seconds_bucket{instance="a",le="0.25"}', values: "0+100x60" }
      - { series: 'holdfast_event_loop_delay_seconds_bucket{instance="a",le="+Inf"}', values: "0+100x60" }
      - { series: 'holdfast_problems{instance="a",code="certificate-ends"}', values: "1x60" }
      - { series: 'holdfast_problems{instance="b",code="webhook-deliveries-rejected"}', values: "1x60" }
      - { series: 'holdfast_cluster_servers{instance="a"}', values: "3x20 1x40" }
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="HoldfastDiskFillsUp", instance="low"}', value: 1 }
          - { labels: '{alertname="HoldfastDiskFillsUp", instance="shrinks"}', value: 1 }
          - { labels: '{alertname="HoldfastCheckpointLate", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastWebhookRejectsDeliveries", instance="b"}', value: 1 }
          - { labels: '{alertname="HoldfastQueueStuck", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastDiskSlow", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastThreadBusy", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastProblem", instance="a"}', value: 1 }
          - { labels: '{alertname="HoldfastAlone", instance="a"}', value: 1 }

  - name: an occurrence that a new server missed before its first scrape raises an alert for an hour
    interval: 1m
    input_series:
      - { series: 'holdfast_schedule_missed_time_seconds{instance="new"}', values: "_x10 590x80" }
      - { series: 'holdfast_schedule_missed_time_seconds{instance="never"}', values: "0x90" }
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HoldfastScheduleMissed", instance="new"}', value: 1 }
      - expr: ALERTS
        eval_time: 80m
        exp_samples: []

  - name: incident alerts include the service, key and console URL, and exclude notes and server problems
    interval: 1m
    input_series:
      - series: 'holdfast_incident{kind="failing",severity="page",service="billing",handler="charge",page="http://c/#/incidents/1"}'
        values: "180x5"
      - series: 'holdfast_incident{kind="queue",severity="ticket",service="accounts",key="ada",page="http://c/#/incidents/2"}'
        values: "38x5"
      - { series: 'holdfast_incident{kind="poisoned",severity="note",service="shipping"}', values: "1x5" }
      - { series: 'holdfast_incident{kind="server",severity="page"}', values: "0x5" }
    alert_rule_test:
      - alertname: HoldfastIncident
        eval_time: 1m
        exp_alerts:
          - exp_labels:
              {
                kind: failing,
                severity: page,
                service: billing,
                handler: charge,
                page: "http://c/#/incidents/1",
              }
            exp_annotations:
              summary: 'billing/charge: "failing" incident affecting 180 invocations'
              action: "For the impact and suggested fix, open http://c/#/incidents/1 or run `holdfast incidents`."
      - alertname: HoldfastIncidentCanWait
        eval_time: 1m
        exp_alerts:
          - exp_labels:
              { kind: queue, severity: ticket, service: accounts, key: ada, page: "http://c/#/incidents/2" }
            exp_annotations:
              summary: 'accounts/ada: "queue" incident affecting 38 invocations'
              action: "For the impact and suggested fix, open http://c/#/incidents/2 or run `holdfast incidents`."

  - name: handler and queue rules fire for an embedded engine, but not for a server that reports incidents
    interval: 1m
    input_series:
      - { series: 'holdfast_incidents{instance="server"}', values: "0x60" }
      - { series: 'holdfast_blocked_invocations{instance="program"}', values: "7x60" }
      - { series: 'holdfast_waiting_invocations{instance="program",reason="paused"}', values: "2x60" }
      - { series: 'holdfast_oldest_waiting_seconds{instance="program",reason="key"}', values: "0+60x60" }
      - { series: 'holdfast_ended_invocations_total{instance="program",outcome="failed"}', values: "0+20x60" }
      - { series: 'holdfast_attempts_total{instance="program",outcome="failed"}', values: "0+80x60" }
      - { series: 'holdfast_blocked_invocations{instance="server"}', values: "7x60" }
      - { series: 'holdfast_waiting_invocations{instance="server",reason="paused"}', values: "2x60" }
      - { series: 'holdfast_oldest_waiting_seconds{instance="server",reason="key"}', values: "0+60x60" }
      - { series: 'holdfast_ended_invocations_total{instance="server",outcome="failed"}', values: "0+20x60" }
      - { series: 'holdfast_attempts_total{instance="server",outcome="failed"}', values: "0+80x60" }
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="HoldfastHandlersUnreachable", instance="program"}', value: 1 }
          - { labels: '{alertname="HoldfastInvocationsPaused", instance="program"}', value: 1 }
          - { labels: '{alertname="HoldfastInvocationsFail", instance="program"}', value: 1 }
          - { labels: '{alertname="HoldfastAttemptsFail", instance="program"}', value: 1 }
          - { labels: '{alertname="HoldfastQueueStuck", instance="program"}', value: 1 }

  - name: health, outbox, memory and leader problems raise pages
    interval: 1m
    input_series:
      - { series: 'holdfast_problems{instance="a",code="degraded"}', values: "1x20" }
      - { series: 'holdfast_problems{instance="a",code="outbox-unreachable"}', values: "1x20" }
      - { series: 'holdfast_heap_used_bytes{instance="a"}', values: "90x20" }
      - { series: 'holdfast_problems{instance="a",code="subscription-failing"}', values: "1x20" }
      - { series: 'holdfast_heap_limit_bytes{instance="a"}', values: "100x20" }
      - { series: 'holdfast_cluster_leading{job="holdfast",instance="a"}', values: "1x5 0x15" }
      - { series: 'holdfast_cluster_leading{job="holdfast",instance="b"}', values: "0x20" }
    promql_expr_test:
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HoldfastDegraded"}', value: 1 }
          - { labels: '{alertname="HoldfastOutboxStuck"}', value: 1 }
          - { labels: '{alertname="HoldfastSubscriptionFailing"}', value: 1 }
          - { labels: '{alertname="HoldfastMemoryLow"}', value: 1 }
          - { labels: '{alertname="HoldfastNobodyLeads"}', value: 1 }

  - name: a partition without a running copy raises a page, but only in a cluster
    interval: 1m
    input_series:
      - { series: 'holdfast_cluster_leading{job="cluster",instance="a",partition="0"}', values: "1x5" }
      - { series: 'holdfast_partition_up{job="cluster",instance="a",partition="0"}', values: "1x5" }
      - { series: 'holdfast_partition_up{job="cluster",instance="b",partition="0"}', values: "0x5" }
      - { series: 'holdfast_partition_up{job="cluster",instance="b",partition="1"}', values: "0x5" }
      - { series: 'holdfast_partition_up{job="single",instance="c",partition="1"}', values: "0x5" }
    promql_expr_test:
      - expr: sum by (alertname, job, partition) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="HoldfastNobodyLeads", job="cluster", partition="1"}', value: 1 }
