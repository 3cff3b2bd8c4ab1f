/**
 * Defines all metrics. `/metrics`, its documentation (docs/reference/metrics.md) and the alert and dashboard tests are derived from
 * this table. Names and labels are part of the public API, because users' dashboards depend on them.
 */

import type { HistogramReading } from "./histogram.ts";

export type MetricKind = "counter" | "gauge" | "histogram";

export type MetricFamilySpec = {
  readonly kind: MetricKind;
  readonly labels?: readonly string[];
  /** What the metric measures, as one sentence without a period. */
  readonly meaning: string;
  /** What to do or consider when the value changes, in Markdown. */
  readonly advice: string;
};

const HANDLER = ["service", "handler"];

const cluster = {
  holdfast_cluster_leading: {
    kind: "gauge",
    meaning: "1 on the leader, 0 on a follower",
    advice: "The sum over all servers is 1 for each partition. It is briefly 0 during a failover",
  },
  holdfast_cluster_epoch: {
    kind: "gauge",
    meaning: "Number of times that a server has become the leader. Reported only by the leader",
    advice:
      "An increase without a planned handover means that a server crashed or could not reach the shared log",
  },
  holdfast_cluster_servers: {
    kind: "gauge",
    meaning:
      "Number of servers with a running copy of the partition, including the leader. Reported only by the leader",
    advice: "If the value is 1, no server can take over immediately when the leader fails",
  },
  holdfast_cluster_behind_entries: {
    kind: "gauge",
    meaning: "Number of log entries that the slowest follower has not read. Reported only by the leader",
    advice:
      "A few hundred are normal under load. If the value keeps growing, a failover to that follower takes longer",
  },
  holdfast_cluster_checkpoint_behind_entries: {
    kind: "gauge",
    meaning: "Number of log entries after the newest shared checkpoint. Reported only by the leader",
    advice:
      "The value drops at each checkpoint: after 100,000 entries, or proportionally more if a checkpoint exceeds 32 MiB. If it does not, the shared log is not being trimmed; check the server log for the reason",
  },
} as const satisfies Record<string, MetricFamilySpec>;

const partitions = {
  holdfast_partition_up: {
    kind: "gauge",
    meaning:
      "1 if the partition responded to the scrape, and 0 otherwise. Reported only with several partitions",
    advice:
      "With several partitions, every metric has the label `partition`. The metrics of a partition that does not respond are omitted. A server in a cluster reports only the partitions that it holds",
  },
  holdfast_partition_outbox_messages: {
    kind: "gauge",
    labels: ["to"],
    meaning: "Number of messages that the partition `to` has not acknowledged",
    advice: "If the value keeps growing, the receiving partition is down or overloaded",
  },
  holdfast_partition_outbox_oldest_seconds: {
    kind: "gauge",
    labels: ["to"],
    meaning: "Age of the oldest message that the partition `to` has not acknowledged, or 0 if there is none",
    advice:
      "Calls and results between the two partitions are delayed by this time. Run `holdfast health` to find the cause",
  },
} as const satisfies Record<string, MetricFamilySpec>;

const invocations = {
  holdfast_invocations: {
    kind: "gauge",
    labels: [...HANDLER, "status"],
    meaning: "Number of invocations by status, including retained completed invocations",
    advice:
      "Growth in `running` means that handlers are slow. For `completed`, see `holdfast_retention_bytes`. For other statuses, " +
      "see `holdfast_waiting_invocations`",
  },
  holdfast_waiting_invocations: {
    kind: "gauge",
    labels: ["reason"],
    meaning: "Number of waiting invocations, by the reason for the wait",
    advice: "See [Reasons for waiting](#reasons-for-waiting)",
  },
  holdfast_oldest_waiting_seconds: {
    kind: "gauge",
    labels: ["reason"],
    meaning:
      "Age of the oldest invocation that is waiting for this reason, as of the latest checkpoint. The age is measured from acceptance, " +
      "or from the due time of a scheduled invocation",
    advice:
      "To find the oldest queued invocation, run `holdfast invocations list --status queued --order asc`. A high age can be " +
      "normal for `event`, because handlers may sleep for months",
  },
  holdfast_accepted_invocations_total: {
    kind: "counter",
    labels: HANDLER,
    meaning: "Number of invocations created by callers, handlers and restarts",
    advice:
      "A jump indicates more load. If the counter stops growing, check that callers can reach the ingress",
  },
  holdfast_ended_invocations_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning:
      "Number of completed invocations, by outcome: `succeeded`, `failed`, `cancelled` (including by debounce or singleton) or `killed`",
    advice: "If `failed` grows, list the errors with `holdfast invocations list --result failure`",
  },
  holdfast_invocation_duration_seconds: {
    kind: "histogram",
    labels: HANDLER,
    meaning: "Time from the acceptance or due time of an invocation to its completion, including all waits",
    advice:
      "If this duration grows and `holdfast_attempt_duration_seconds` does not, invocations are spending more time waiting",
  },
  holdfast_suspensions_total: {
    kind: "counter",
    labels: ["event"],
    meaning:
      "Number of suspensions, by the awaited event: `sleep`, `call`, `attach`, `promise`, `signal`, `step`, or `any` of several",
    advice: "Use this metric to break down the waiting reason `event`",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const attempts = {
  holdfast_attempts_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning:
      "Number of finished attempts, by outcome: `completed`, `suspended`, `failed` (handler error), `lost` (connection lost or " +
      "unavailable) or `aborted` (by the engine)",
    advice:
      "The engine retries `failed` and `lost` attempts. List the errors with `holdfast invocations list --status backing-off`. " +
      "For `lost`, check the handler processes",
  },
  holdfast_attempt_duration_seconds: {
    kind: "histogram",
    labels: HANDLER,
    meaning: "Duration of an attempt",
    advice: "An increase means that the handler or one of its dependencies has become slower",
  },
  holdfast_running_attempts: {
    kind: "gauge",
    meaning: "Number of running attempts",
    advice: "At `session.attemptsMax`, further attempts wait with the reason `attempt-limit`",
  },
  holdfast_steps_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning:
      "Number of step executions, by outcome: `succeeded`, `failed` (permanently) or `retried` (after an error)",
    advice:
      "If `retried` grows, a dependency of the steps is failing. `holdfast invocations describe ID` shows the step and its error",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const handlers = {
  holdfast_deployment_reachable: {
    kind: "gauge",
    labels: ["deployment", "host"],
    meaning:
      "1 if the deployment is reachable, otherwise 0. Reported only for deployments that new or in-flight invocations need",
    advice:
      "If the value is 0, start the process at that address or find out why it does not respond. `holdfast health` lists the affected services",
  },
  holdfast_blocked_invocations: {
    kind: "gauge",
    meaning: "Number of in-flight invocations whose handlers are unreachable",
    advice:
      "These invocations resume automatically when the handlers are reachable again. If the handlers will not return, resume " +
      "the invocations on another deployment",
  },
  holdfast_unserved_invocations: {
    kind: "gauge",
    labels: ["cause"],
    meaning:
      "Number of in-flight invocations whose code version is unavailable, by cause: `removed` or `unreachable` deployment, " +
      "`handler-gone` or `mismatch`",
    advice:
      "`holdfast deployments unserved` lists these invocations with a suggested fix. See [Versioning](../guides/versioning.md)",
  },
  holdfast_handler_connections: {
    kind: "gauge",
    meaning: "Number of open connections to handler processes that use `serve`",
    advice:
      "Expect one connection per process. A lower value means that the server is not reaching one of your " +
      "[replicas](../operations/deploying-handlers.md)",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const callers = {
  holdfast_waiting_callers: {
    kind: "gauge",
    meaning: "Number of callers that are waiting for an invocation to complete",
    advice:
      "At `ingress.waitingCallsMax`, further calls are rejected. For long-running work, use a send and attach to the invocation later",
  },
  holdfast_stream_readers: {
    kind: "gauge",
    meaning: "Number of open HTTP responses that read a stream, including those that followers forward",
    advice:
      "At `ingress.streamReadersMax`, further readers are rejected. Raise it together with `ingress.connectionsMax`",
  },
  holdfast_ingress_requests_total: {
    kind: "counter",
    labels: ["status"],
    meaning: "Number of ingress responses, by HTTP status",
    advice:
      "A 5xx status means that a handler failed or that the server rejected the request. For rejections, see " +
      "`holdfast_ingress_refused_requests_total`",
  },
  holdfast_ingress_refused_requests_total: {
    kind: "counter",
    labels: ["error"],
    meaning: "Number of requests that the ingress rejected, by error code",
    advice: "Look up the code in the [error reference](../errors.md)",
  },
  holdfast_webhook_queue_deliveries: {
    kind: "gauge",
    labels: ["status"],
    meaning:
      "Number of webhook deliveries in the queue that are `waiting` for verification or were `rejected`",
    advice: "Run `holdfast webhook-queue list` for the reasons. See [Webhooks](../guides/webhooks.md)",
  },
  holdfast_webhook_queue_bytes: {
    kind: "gauge",
    meaning: "Size of the deliveries in the webhook queue",
    advice: "At `ingress.webhookQueueBytesMax`, further deliveries that cannot be verified are rejected",
  },
  holdfast_ingress_connections: {
    kind: "gauge",
    meaning: "Number of open connections to the ingress",
    advice: "At `ingress.connectionsMax`, further connections are rejected",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const storage = {
  holdfast_disk_full: {
    kind: "gauge",
    meaning: "1 while the disk has no room for the log and new calls are rejected, otherwise 0",
    advice: "Free disk space. The server resumes automatically, and no accepted work is lost",
  },
  holdfast_disk_free_bytes: {
    kind: "gauge",
    meaning: "Free space on the disk of the data directory",
    advice:
      "If free space shrinks, check the sizes of the log, the store and the retained invocations. If they are stable, another " +
      "program is using the disk",
  },
  holdfast_disk_size_bytes: {
    kind: "gauge",
    meaning: "Total size of the disk of the data directory",
    advice: "The value changes only when the disk is resized or replaced",
  },
  holdfast_log_size_bytes: {
    kind: "gauge",
    meaning: "Size of the log files",
    advice:
      "A few segments (`log.segmentBytes`) are normal. Unbounded growth means that checkpoints are failing",
  },
  holdfast_store_size_bytes: {
    kind: "gauge",
    meaning: "Size of the checkpoint store",
    advice:
      "The store holds invocations, state and retained results. If it grows too large, shorten the retention or use a larger disk",
  },
  holdfast_retention_bytes: {
    kind: "gauge",
    meaning: "Size of the retained completed invocations",
    advice:
      "When this size and `holdfast_data_bytes` reach `retention.diskBudgetBytes`, the oldest invocations and streams are removed early",
  },
  holdfast_data_bytes: {
    kind: "gauge",
    labels: ["kind"],
    meaning: "Size of the stored `state`, `lists`, `streams` and `events`",
    advice:
      "Of these, the disk budget deletes only streams that use the default retention. Delete other data that you no longer need",
  },
  holdfast_retention_budget_bytes: {
    kind: "gauge",
    meaning: "Value of `retention.diskBudgetBytes`. 0 means no limit",
    advice: "Raise the budget if you need to keep results longer",
  },
  holdfast_log_append_seconds: {
    kind: "histogram",
    meaning: "Time to write and sync a batch of records",
    advice: "Every call waits for several appends. An increase means that the disk is slow or shared",
  },
  holdfast_log_appended_bytes_total: {
    kind: "counter",
    meaning: "Bytes of records made durable",
    advice:
      "If this counter grows faster than the number of calls, then inputs, results or state have become larger",
  },
  holdfast_log_pending_bytes: {
    kind: "gauge",
    meaning: "Bytes of records that are accepted but not yet durable",
    advice:
      "A high value means that the disk is not keeping up. At `batch.pendingBytesMax`, new calls are rejected",
  },
  holdfast_checkpoint_seconds: {
    kind: "histogram",
    meaning: "Duration of a checkpoint",
    advice:
      "The duration grows with the number of changed rows. Checkpoints that take minutes indicate a slow disk",
  },
  holdfast_checkpoint_age_seconds: {
    kind: "gauge",
    meaning: "Age of the oldest change that is not in a checkpoint, or 0 if there is none",
    advice:
      "If the age is several times `checkpoint.interval`, run `holdfast health` for the reason. The next startup has to read more of the log",
  },
  holdfast_checkpoint_pending_bytes: {
    kind: "gauge",
    meaning: "Bytes of the log that are not covered by a checkpoint",
    advice: "Above twice `checkpoint.logBytes`, the server throttles callers until the store has caught up",
  },
  holdfast_checkpoint_failures_total: {
    kind: "counter",
    meaning: "Number of checkpoints that failed and were retried",
    advice: "Check the server log for the error. The usual cause is a full disk",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const schedules = {
  holdfast_schedules: {
    kind: "gauge",
    meaning: "Number of schedules, including paused and ended schedules",
    advice: "List them with `holdfast schedules list`",
  },
  holdfast_schedule_times_total: {
    kind: "counter",
    labels: ["outcome"],
    meaning:
      "Number of occurrences of all schedules, by outcome: `ran`, `skipped` or `missed`. This counter is not reset by a restart",
    advice: "If `skipped` grows, a schedule is paused, or a run is still in flight when the next one is due",
  },
  holdfast_schedule_missed_time_seconds: {
    kind: "gauge",
    meaning: "Unix time at which a schedule last recorded a missed occurrence, or 0 if none has",
    advice:
      "`holdfast schedules list --missed` lists the affected schedules. Use `schedules describe` to see the reason and " +
      "`schedules backfill` to run the missed occurrences",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const rules = {
  holdfast_rule_invocations: {
    kind: "gauge",
    labels: ["rule", "state"],
    meaning:
      "Number of `running` and `waiting` invocations under the rule of a service, handler or key, and of `in-flight` ones if it sets `inFlight`. Reported for the first 100 rules",
    advice:
      "If `waiting` keeps growing, calls arrive faster than the rule allows. `holdfast rules list` also shows the rules of scopes",
  },
  holdfast_pauses: {
    kind: "gauge",
    meaning: "Number of pauses, which are rules with a limit of 0",
    advice: "`holdfast health` shows what is paused and why. To end a pause, run `holdfast services resume`",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

const process = {
  holdfast_problems: {
    kind: "gauge",
    labels: ["code"],
    meaning:
      "Current problems of the server or its environment, by code. The codes `degraded` and `failed` refer to the server itself",
    advice: "`holdfast health` describes each problem and suggests a fix",
  },
  holdfast_incidents: {
    kind: "gauge",
    meaning:
      "Number of incidents, counted as for `holdfast_incident` but not limited to 100. Not reported by `engine.metrics()`",
    advice: "If this metric is absent, the alert rules use the counters of handlers and queues instead",
  },
  holdfast_incident: {
    kind: "gauge",
    labels: ["kind", "severity", "service", "handler", "key", "page"],
    meaning:
      "Number of invocations affected by an incident. The 100 most severe incidents have a series, from their first minute " +
      "until five minutes after they are resolved. Not reported by `engine.metrics()`",
    advice:
      "The label `page` is the URL of the incident in the console. `holdfast incidents` shows the same information",
  },
  holdfast_backup_time_seconds: {
    kind: "gauge",
    meaning:
      "Unix time at which the newest scheduled backup started. Reported only with `backup.to`, after the first backup",
    advice:
      "If the backup is older than `backup.interval`, run `holdfast health` to see why backups are failing",
  },
  holdfast_kafka_started_total: {
    kind: "counter",
    labels: ["subscription", "topic"],
    meaning: "Number of Kafka records that started an invocation. Reported for each subscription",
    advice:
      "If the counter stops growing while there is lag, run `holdfast subscriptions list` for the reason",
  },
  holdfast_kafka_failures_total: {
    kind: "counter",
    labels: ["subscription", "topic"],
    meaning:
      "Number of Kafka records that could not be delivered, plus the gaps in the topic. Reported for each subscription",
    advice:
      "Run `holdfast subscriptions describe ID` for the offsets and reasons. See [Kafka](../guides/kafka.md)",
  },
  holdfast_kafka_lag: {
    kind: "gauge",
    labels: ["subscription", "topic"],
    meaning: "Number of offsets that a subscription has not read, as of the broker's last response",
    advice:
      "An increase means that records arrive faster than the handler processes them, or that the subscription is failing",
  },
  holdfast_outbox_started_total: {
    kind: "counter",
    meaning: "Number of outbox rows whose invocations were started. Reported only with `outbox.url`",
    advice: "If the counter stops growing while rows are waiting, run `holdfast health` for the reason",
  },
  holdfast_outbox_rows: {
    kind: "gauge",
    labels: ["state"],
    meaning:
      "Number of outbox rows that are `waiting` or `refused`, counted every 5 seconds while the database is reachable. " +
      "Reported only with `outbox.url`",
    advice: "The `error` column of a rejected row contains the reason. See [Outbox](../guides/outbox.md)",
  },
  holdfast_outbox_oldest_seconds: {
    kind: "gauge",
    meaning: "Age of the oldest waiting outbox row at the last count. Reported only with `outbox.url`",
    advice:
      "An increase means that rows arrive faster than they are processed, or that another engine claimed the row and then stopped",
  },
  holdfast_info: {
    kind: "gauge",
    labels: ["version", "node"],
    meaning: "Always 1. The labels contain the versions of Holdfast and Node",
    advice: "Use this metric to mark upgrades on your graphs",
  },
  holdfast_start_time_seconds: {
    kind: "gauge",
    meaning: "Unix time at which the process started",
    advice:
      "Frequent changes mean that the process is crashing. Check the end of the server log for the reason",
  },
  holdfast_cpu_seconds_total: {
    kind: "counter",
    meaning: "CPU time of the process, across all threads",
    advice:
      "At a rate near 1, the engine's thread may be the bottleneck. Check `holdfast_event_loop_delay_seconds`",
  },
  holdfast_memory_bytes: {
    kind: "gauge",
    meaning: "Resident memory of the process",
    advice:
      "If the process reaches the memory limit of the machine or container, it is killed. It recovers at its next start",
  },
  holdfast_heap_used_bytes: {
    kind: "gauge",
    meaning: "Size of the JavaScript heap in use",
    advice:
      "Growth over several hours means that many invocations run concurrently, or that the program that embeds the engine has a memory leak",
  },
  holdfast_heap_limit_bytes: {
    kind: "gauge",
    meaning: "Maximum size of the JavaScript heap. The process exits if it needs more",
    advice: "Raise the limit with `NODE_OPTIONS=--max-old-space-size=MIB`",
  },
  holdfast_event_loop_delay_seconds: {
    kind: "histogram",
    meaning: "Event loop delay of the engine's thread, sampled ten times per second",
    advice:
      "This delay affects all work. Frequent values above 0.1 mean that the thread is saturated, or that a handler in the same " +
      "process is blocking it",
  },
  holdfast_clock_ahead_seconds: {
    kind: "gauge",
    meaning: "How far the engine's clock is ahead of the system clock after the system clock was set back",
    advice:
      "Timers keep their duration, but displayed times are off by this amount. Correct the system clock and keep it synchronized with NTP",
  },
} as const satisfies Readonly<Record<string, MetricFamilySpec>>;

/** The metric families by heading, in the order in which the documentation lists them. */
export const METRIC_GROUPS = {
  Invocations: invocations,
  "Attempts and steps": attempts,
  Schedules: schedules,
  "Limit rules": rules,
  "Handler processes": handlers,
  Callers: callers,
  "Log, checkpoints and disk": storage,
  Cluster: cluster,
  Partitions: partitions,
  Process: process,
} as const satisfies Readonly<Record<string, Readonly<Record<string, MetricFamilySpec>>>>;

const all = {
  ...invocations,
  ...attempts,
  ...schedules,
  ...rules,
  ...handlers,
  ...callers,
  ...storage,
  ...cluster,
  ...partitions,
  ...process,
};

export type MetricName = keyof typeof all;

export const metricFamilies: Readonly<Record<MetricName, MetricFamilySpec>> = all;

/** One measured value. `labels` holds the label values in the order that the family declares. */
export type MetricSample = {
  readonly name: MetricName;
  readonly labels: readonly string[];
  readonly value: number | HistogramReading;
  /** The value of the label `partition`, which every sample has if there are several partitions. */
  readonly partition?: number;
};

export function toSample(
  name: MetricName,
  value: number | HistogramReading,
  ...labels: readonly string[]
): MetricSample {
  return { name, labels, value };
}
