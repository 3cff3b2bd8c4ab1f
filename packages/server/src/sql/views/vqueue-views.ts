/** Empty vqueue views for Restate's tools, which query them. Holdfast has no vqueues. */

import type { ColumnType } from "../sqlite-cell.ts";
import { defineView, type SqlView } from "../view.ts";

type Columns = Readonly<Record<string, ColumnType>>;

function emptyView(name: string, meaning: string, columns: Columns): SqlView {
  return defineView<never>({
    name,
    meaning,
    columns: Object.entries(columns).map(([column, type]) => ({
      name: column,
      type,
      meaning: "This view is always empty",
      sql: "NULL",
    })),
    branches: { whole: { from: "(SELECT NULL) AS n", where: "FALSE" } },
    row: [],
    find: () => {
      throw new Error(`${name} has no rows`);
    },
  });
}

/** The reasons why a vqueue entry can be blocked in Restate. */
const GATES = [
  "concurrency_rules",
  "throttling_rules",
  "invoker_concurrency",
  "invoker_throttling",
  "invoker_memory",
  "lock",
  "deployment_concurrency",
];

function durations(names: readonly string[]): Columns {
  return Object.fromEntries(names.map((name) => [name, "duration"]));
}

const ENTRY_PROGRESS: Columns = {
  stage: "text",
  status: "text",
  has_lock: "boolean",
  sequence_number: "integer",
  created_at: "instant",
  transitioned_at: "instant",
  first_runnable_at: "instant",
  first_attempt_at: "instant",
  latest_attempt_at: "instant",
  num_attempts: "integer",
  num_errors: "integer",
  num_pauses: "integer",
  num_suspensions: "integer",
  num_yields: "integer",
  deployment: "text",
};

export const vqueueViews: readonly SqlView[] = [
  emptyView("sys_vqueues", "Entries of vqueues", {
    id: "text",
    entry_id: "text",
    entry_kind: "text",
    run_at: "instant",
    ...ENTRY_PROGRESS,
  }),
  emptyView("sys_vqueue_entry_status", "Progress of vqueue entries", {
    entry_id: "text",
    entry_kind: "text",
    vqueue_id: "text",
    next_at: "instant",
    ...ENTRY_PROGRESS,
    retry_attempts: "integer",
    retry_count_since_last_stored_command: "integer",
    ...durations(GATES.map((gate) => `total_blocked_on_${gate}`)),
    ...durations(GATES.map((gate) => `latest_attempt_blocked_on_${gate}`)),
  }),
  emptyView("sys_vqueue_meta", "Metadata of vqueues", {
    partition_key: "unsigned",
    id: "text",
    service_name: "text",
    scope: "text",
    limit_key: "text",
    lock_name: "text",
    is_active: "boolean",
    queue_is_paused: "boolean",
    created_at: "instant",
    last_enqueued_at: "instant",
    last_start_at: "instant",
    last_attempt_at: "instant",
    last_finish_at: "instant",
    num_inbox: "integer",
    num_running: "integer",
    num_suspended: "integer",
    num_paused: "integer",
    num_finished: "integer",
    ...durations([
      "avg_queue_duration",
      "avg_inbox_duration",
      "avg_run_duration",
      "avg_suspension_duration",
      "avg_end_to_end_duration",
      "avg_blocked_on_concurrency_rules",
      "avg_blocked_on_invoker_concurrency",
      "avg_blocked_on_invoker_throttling",
      "avg_blocked_on_lock",
    ]),
  }),
  emptyView("sys_scheduler", "Next entry of each vqueue", {
    id: "text",
    status: "text",
    blocked_on: "text",
    blocked_on_json: "text",
    head_entry_id: "text",
    scheduled_at: "instant",
    ...durations(GATES.map((gate) => `${gate}_block_duration`)),
  }),
];
