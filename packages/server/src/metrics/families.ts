/**
 * Defines all metrics. `/metrics`, its documentation (docs/metrics.md) and the alert and dashboard tests are derived from
 * this table. Names and labels are part of the public API, because users' dashboards depend on them.
 */

export type FamilyKind = "counter" | "gauge" | "histogram";

export type Family = {
  readonly kind: FamilyKind;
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
    meaning: "1 on the server that leads, 0 on those that follow",
    advice: "The sum over all servers is 1, and 0 for a moment when another one takes over",
  },
  holdfast_cluster_epoch: {
    kind: "gauge",
    meaning: "How many times a server has begun to lead; only on the one that leads, like the next three",
    advice: "Grows without a planned hand-over: a server has died, or could not reach the shared log",
  },
  holdfast_cluster_servers: {
    kind: "gauge",
    meaning: "Servers that lead or follow",
    advice: "With 1, nobody takes over when this one dies",
  },
  holdfast_cluster_behind_entries: {
    kind: "gauge",
    meaning: "Entries of the log that the slowest follower has not read",
    advice:
      "Some hundred are normal under load. If it keeps growing, that server would take longer to take over",
  },
  holdfast_cluster_checkpoint_behind_entries: {
    kind: "gauge",
    meaning: "Entries behind the newest checkpoint that all servers can read",
    advice:
      "Falls every 100,000 entries. If it does not, the server's log says why, and the shared log is not trimmed",
  },
} as const satisfies Record<string, Family>;

const invocations = {
  holdfast_invocations: {
    kind: "gauge",
    labels: [...HANDLER, "status"],
    meaning: "Invocations by status, with the completed ones that are kept",
    advice:
      "Grows in `running`: handlers are slow. In `completed`: see `holdfast_retention_bytes`. Otherwise the next line says what they wait for",
  },
  holdfast_waiting_invocations: {
    kind: "gauge",
    labels: ["reason"],
    meaning: "Invocations that wait, by what they wait for",
    advice: "See [the reasons](#reasons-for-waiting), with what to do for each",
  },
  holdfast_oldest_waiting_seconds: {
    kind: "gauge",
    labels: ["reason"],
    meaning:
      "Time since the oldest invocation that waits for this reason was accepted, or was due if it was scheduled, as of the newest checkpoint",
    advice:
      "`holdfast invocations list --status queued --order asc` shows it. For `event` a high age can be right: handlers may sleep for months",
  },
  holdfast_accepted_invocations_total: {
    kind: "counter",
    labels: HANDLER,
    meaning: "Invocations created: by callers, by handlers, and by restarts",
    advice: "A jump is load. Nothing at all: see whether callers reach the ingress",
  },
  holdfast_ended_invocations_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning:
      "Invocations that ended, with outcome `succeeded`, `failed`, `cancelled` (also by a debounce or a singleton) or `killed`",
    advice: "`failed` grows: `holdfast invocations list --result failure` shows the errors",
  },
  holdfast_invocation_duration_seconds: {
    kind: "histogram",
    labels: HANDLER,
    meaning: "Time from the acceptance of an invocation, or from when it was due, to its end, with all waits",
    advice: "Compare with the duration of attempts: if only this one grows, invocations wait",
  },
  holdfast_suspensions_total: {
    kind: "counter",
    labels: ["event"],
    meaning:
      "Suspensions, by what the handler waits for: `sleep`, `call`, `attach`, `promise`, `signal`, `step`, or `any` of several",
    advice: "Says what most of the invocations wait for that have the reason `event`",
  },
} as const satisfies Readonly<Record<string, Family>>;

const attempts = {
  holdfast_attempts_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning:
      "Attempts that ended: `completed`, `suspended`, `failed` by the handler, `lost` with the connection or for want of one, `aborted` by the engine",
    advice:
      "`failed` and `lost` are tried again. `holdfast invocations list --status backing-off` shows the errors; for `lost`, see the handlers' processes",
  },
  holdfast_attempt_duration_seconds: {
    kind: "histogram",
    labels: HANDLER,
    meaning: "Time from the start of an attempt to its end",
    advice: "Grows: the handler, or what it calls, has become slow",
  },
  holdfast_running_attempts: {
    kind: "gauge",
    meaning: "Attempts under way",
    advice: "Near `session.attemptsMax`, further ones wait for the reason `attempt-limit`",
  },
  holdfast_steps_total: {
    kind: "counter",
    labels: [...HANDLER, "outcome"],
    meaning: "Executions of steps: `succeeded`, `failed` for good, or `retried` after an error",
    advice:
      "`retried` grows: something that the steps call has trouble. `holdfast invocations describe ID` shows the step and its error",
  },
} as const satisfies Readonly<Record<string, Family>>;

const handlers = {
  holdfast_deployment_reachable: {
    kind: "gauge",
    labels: ["deployment", "host"],
    meaning:
      "1 if the handlers of a deployment can be reached, otherwise 0. Only deployments that new or unfinished invocations need",
    advice:
      "0: start the process at that address, or see why it does not answer. `holdfast health` names its services",
  },
  holdfast_blocked_invocations: {
    kind: "gauge",
    meaning: "Unfinished invocations whose handlers cannot be reached",
    advice:
      "They go on by themselves when the handlers are back. If those never come back, resume them on another deployment",
  },
  holdfast_unserved_invocations: {
    kind: "gauge",
    labels: ["cause"],
    meaning:
      "Unfinished invocations that wait for a version that nobody serves: `removed` or `unreachable` deployment, `handler-gone`, `mismatch`",
    advice:
      "`holdfast deployments unserved` lists them, each with its way out ([changing code](changing-code.md))",
  },
  holdfast_handler_connections: {
    kind: "gauge",
    meaning: "Open connections to processes that handlers are served from with `serve`",
    advice: "One for each process. Fewer than you run: one of them is not reached ([replicas](replicas.md))",
  },
} as const satisfies Readonly<Record<string, Family>>;

const callers = {
  holdfast_waiting_callers: {
    kind: "gauge",
    meaning: "Callers that wait for the end of an invocation",
    advice:
      "Near `ingress.waitingCallsMax`, further ones are refused. Long waits are better sent, and attached to later",
  },
  holdfast_ingress_requests_total: {
    kind: "counter",
    labels: ["status"],
    meaning: "Requests that the ingress answered, by HTTP status",
    advice: "5xx: a handler failed, or the next line says why the server refused",
  },
  holdfast_ingress_refused_requests_total: {
    kind: "counter",
    labels: ["error"],
    meaning: "Requests that the ingress refused, by error code",
    advice: "[errors.md](errors.md) has each code with the way out",
  },
  holdfast_ingress_connections: {
    kind: "gauge",
    meaning: "Open connections of callers",
    advice: "Near `ingress.connectionsMax`, further ones are refused",
  },
} as const satisfies Readonly<Record<string, Family>>;

const storage = {
  holdfast_disk_full: {
    kind: "gauge",
    meaning: "1 while the log finds no room on the disk, otherwise 0. New calls are refused then",
    advice: "Free some space. The server goes on by itself, and nothing that it accepted is lost",
  },
  holdfast_disk_free_bytes: {
    kind: "gauge",
    meaning: "Free space on the disk of the data directory",
    advice: "Shrinks: see which of the next four lines grows, or whether it is another program",
  },
  holdfast_disk_size_bytes: {
    kind: "gauge",
    meaning: "Size of that disk",
    advice: "Changes only with the disk",
  },
  holdfast_log_size_bytes: {
    kind: "gauge",
    meaning: "Files of the log",
    advice: "Some segments are normal (`log.segmentBytes`). Grows without end: checkpoints do not succeed",
  },
  holdfast_store_size_bytes: {
    kind: "gauge",
    meaning: "Files of the checkpoint store",
    advice: "Invocations, state and results that are kept. Shorten the retention, or get a larger disk",
  },
  holdfast_retention_bytes: {
    kind: "gauge",
    meaning: "Completed invocations that are kept",
    advice: "At the budget, the oldest are removed before their time (`retention.diskBudgetBytes`)",
  },
  holdfast_retention_budget_bytes: {
    kind: "gauge",
    meaning: "Setting `retention.diskBudgetBytes`; 0 is no limit",
    advice: "Raise it if results have to be kept for longer",
  },
  holdfast_log_append_seconds: {
    kind: "histogram",
    meaning: "Time until a batch of records is durable: a write and a sync",
    advice: "Every call waits for some of these. Grows: the disk is slow or shared",
  },
  holdfast_log_appended_bytes_total: {
    kind: "counter",
    meaning: "Bytes of records made durable",
    advice: "Grows faster than calls do: inputs, results or state have become larger",
  },
  holdfast_log_pending_bytes: {
    kind: "gauge",
    meaning: "Bytes of records that are accepted and not durable yet",
    advice: "Near `batch.pendingBytesMax`, new calls are refused: the disk does not keep up",
  },
  holdfast_checkpoint_seconds: {
    kind: "histogram",
    meaning: "Time that a checkpoint takes",
    advice: "Grows with the rows that changed. Minutes: the disk is slow",
  },
  holdfast_checkpoint_age_seconds: {
    kind: "gauge",
    meaning: "Time since the first change that no checkpoint has; 0 if there is none",
    advice:
      "More than some `checkpoint.interval`: `holdfast health` says why. The next start has to read more of the log",
  },
  holdfast_checkpoint_pending_bytes: {
    kind: "gauge",
    meaning: "Bytes of the log that no checkpoint covers",
    advice: "Beyond twice `checkpoint.logBytes`, callers are slowed down until the store has caught up",
  },
  holdfast_checkpoint_failures_total: {
    kind: "counter",
    meaning: "Checkpoints that could not be written and were tried again",
    advice: "The log of the server has the error, usually a full disk",
  },
} as const satisfies Readonly<Record<string, Family>>;

const schedules = {
  holdfast_schedules: {
    kind: "gauge",
    meaning: "Schedules, with those that are paused or have ended",
    advice: "`holdfast schedules list` shows them",
  },
  holdfast_schedule_times_total: {
    kind: "counter",
    labels: ["outcome"],
    meaning:
      "Due times of all schedules that `ran`, were `skipped` or were `missed`. It goes on over restarts",
    advice: "`skipped` grows: a schedule is paused, or a run has not ended when the next one is due",
  },
  holdfast_schedule_missed_time_seconds: {
    kind: "gauge",
    meaning: "When a schedule last noted a missed time, in seconds since 1970; 0 if none has",
    advice:
      "`holdfast schedules list --missed` shows which, `describe` why, and `backfill` runs what was missed",
  },
} as const satisfies Readonly<Record<string, Family>>;

const rules = {
  holdfast_rule_invocations: {
    kind: "gauge",
    labels: ["rule", "state"],
    meaning:
      "Invocations that are `running` and `waiting` under the rule of a service, handler or key; for the first 100 rules",
    advice:
      "`waiting` keeps growing: more comes than the rule lets through. `holdfast rules list` also has the rules of scopes",
  },
  holdfast_pauses: {
    kind: "gauge",
    meaning: "Rules with the limit 0",
    advice: "`holdfast health` says what is paused and why, and `holdfast services resume` ends it",
  },
} as const satisfies Readonly<Record<string, Family>>;

const process = {
  holdfast_problems: {
    kind: "gauge",
    labels: ["code"],
    meaning:
      "What is wrong with the server or around it, by code. `degraded` and `failed` are about the server itself",
    advice: "`holdfast health` has a sentence for each that says what to do",
  },
  holdfast_incidents: {
    kind: "gauge",
    meaning:
      "Incidents, counted as in the next row but without its limit. Absent from `engine.metrics()`, like the next",
    advice: "Where it is absent, the alert rules judge handlers and queues by their counters",
  },
  holdfast_incident: {
    kind: "gauge",
    labels: ["kind", "severity", "service", "handler", "key", "page"],
    meaning:
      "A series for each incident, for the worst 100, from its first minute until it has been healed for five: the invocations that it hits",
    advice: "`page` is its address in the console; `holdfast incidents` says the same",
  },
  holdfast_backup_time_seconds: {
    kind: "gauge",
    meaning:
      "When the newest scheduled backup was begun, in seconds since 1970. Absent without `backup.to`, and before the first",
    advice: "Older than `backup.interval`: `holdfast health` says why the next one fails",
  },
  holdfast_outbox_started_total: {
    kind: "counter",
    meaning:
      "Rows of the outbox whose invocations were started. Absent without `outbox.url`, like the next two",
    advice: "Stands still while rows wait: `holdfast health` says why",
  },
  holdfast_outbox_rows: {
    kind: "gauge",
    labels: ["state"],
    meaning:
      "Rows in the outbox that are `waiting` or were `refused`, as counted every 5 s while its database answers",
    advice:
      "The column `error` of a refused row says why: [outbox.md](outbox.md#rows-that-cannot-be-started)",
  },
  holdfast_outbox_oldest_seconds: {
    kind: "gauge",
    meaning: "Age of the oldest waiting row at that count",
    advice: "Grows: rows come faster than they are taken, or another engine has claimed the row and is gone",
  },
  holdfast_info: {
    kind: "gauge",
    labels: ["version", "node"],
    meaning: "1, with the versions of Holdfast and Node",
    advice: "Shows upgrades beside the other curves",
  },
  holdfast_start_time_seconds: {
    kind: "gauge",
    meaning: "Start of the process, in seconds since 1970",
    advice: "Changes often: the process crashes, and the end of its log says why",
  },
  holdfast_cpu_seconds_total: {
    kind: "counter",
    meaning: "Processor time of the process, with all of its threads",
    advice: "Near one second a second, the engine's thread may be the limit: see the delay of the event loop",
  },
  holdfast_memory_bytes: {
    kind: "gauge",
    meaning: "Resident memory of the process",
    advice:
      "Near the limit of the machine or container, the process is killed, and recovers at its next start",
  },
  holdfast_heap_used_bytes: {
    kind: "gauge",
    meaning: "JavaScript objects in use",
    advice:
      "Grows for hours: many invocations run at the same time, or the program around the engine has a leak",
  },
  holdfast_heap_limit_bytes: {
    kind: "gauge",
    meaning: "Most that those may take before the process ends",
    advice: "Raise it with `NODE_OPTIONS=--max-old-space-size=MIB`",
  },
  holdfast_event_loop_delay_seconds: {
    kind: "histogram",
    meaning: "How late the engine's thread is, measured ten times a second",
    advice:
      "Everything waits for it. Often above 0.1: the thread is full, or a handler in the same process computes without a pause",
  },
  holdfast_clock_ahead_seconds: {
    kind: "gauge",
    meaning: "How far the engine's clock is ahead of the machine's, which was set back",
    advice:
      "Waits keep their length, but times that are shown are off by this. Set the machine's clock right, and let NTP keep it",
  },
} as const satisfies Readonly<Record<string, Family>>;

/** The metric families by heading, in the order in which the documentation lists them. */
export const FAMILY_GROUPS = {
  Invocations: invocations,
  "Attempts and steps": attempts,
  Schedules: schedules,
  "Limit rules": rules,
  "Handlers' processes": handlers,
  Callers: callers,
  "Log, checkpoints, disk": storage,
  "Several servers": cluster,
  Process: process,
} as const satisfies Readonly<Record<string, Readonly<Record<string, Family>>>>;

const all = {
  ...invocations,
  ...attempts,
  ...schedules,
  ...rules,
  ...handlers,
  ...callers,
  ...storage,
  ...cluster,
  ...process,
};

export type FamilyName = keyof typeof all;

export const families: Readonly<Record<FamilyName, Family>> = all;
