/**
 * Converts a journal to timeline rows. There is a row for each command with its result, and for each wait that has no
 * command.
 */
import type { InvocationDetail, JournalEntryInfo } from "@holdfast/client";
import type { InvocationEventInfo, CallWaitInfo } from "@holdfast/protocol";
import type { TimelineBarFill } from "@holdfast/ui";

export type JournalViewRow = {
  readonly key: string;
  /** The entry's index in the journal. Absent if the row is not a journal entry. */
  readonly index?: number;
  /** The kind of row, such as "step". */
  readonly what: string;
  readonly name?: string;
  readonly fill: TimelineBarFill;
  /** True if the outcome is a failure. The handler may have caught it. */
  readonly hasFailed?: boolean;
  /** Set instead of `hasFailed` if the invocation or the callee was cancelled or killed. */
  readonly endedBy?: "cancel" | "kill";
  /** True if the invocation completed before this command had a result. */
  readonly wasLeft?: boolean;
  /** True for a step that a restart copied without its result, and that no attempt has reached. */
  readonly isUnstarted?: boolean;
  readonly from: number;
  /** The end time. Undefined while the row is still in progress. */
  readonly to: number | undefined;
  /** The attempt that wrote the entry, if it differs from that of the previous row. */
  readonly attempt?: number;
  readonly command?: JournalEntryInfo;
  /** The notification that contains the command's result. */
  readonly outcome?: JournalEntryInfo;
  readonly event?: InvocationEventInfo;
};

const LABELS: Readonly<Record<string, readonly [what: string, fill: TimelineBarFill]>> = {
  Input: ["input", "done"],
  Output: ["result", "done"],
  Run: ["step", "done"],
  Sleep: ["sleep", "sleep"],
  Call: ["call", "call"],
  OneWayCall: ["send", "call"],
  CancelCalls: ["cancel calls", "call"],
  EndCalls: ["end calls", "call"],
  AttachInvocation: ["attach", "call"],
  GetPromise: ["promise", "ask"],
  RequestEvent: ["wait for event", "ask"],
  EmitEvent: ["send event", "call"],
  WriteStream: ["write to stream", "done"],
  AppendList: ["append to list", "done"],
  ReadList: ["read list", "done"],
};

const WAIT_FILLS: Readonly<Partial<Record<CallWaitInfo["kind"], TimelineBarFill>>> = {
  awakeable: "ask",
  signal: "ask",
  lock: "queue",
  limit: "queue",
  retry: "retry",
  "outside-ctx": "stop",
  deployment: "stop",
  operator: "stop",
};
const WAIT_WORDS: Readonly<Partial<Record<CallWaitInfo["kind"], string>>> = {
  retry: "retry delay",
  operator: "paused",
};

/** Builds the rows. `entries` may contain more entries than `detail` does. */
export function journalRows(
  detail: InvocationDetail,
  entries: readonly JournalEntryInfo[],
): readonly JournalViewRow[] {
  const completions = new Set(entries.flatMap(({ completedBy }) => completedBy ?? []));
  const byIndex = new Map(entries.map((entry) => [entry.index, entry]));
  const rows: JournalViewRow[] = [];
  let attempt = 1;
  let position = 0;
  const events = detail.events.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const addEventsUntil = (time: number): void => {
    for (
      let event = events[position];
      event !== undefined && Date.parse(event.at) < time;
      event = events[position]
    ) {
      rows.push(eventRow(event, position));
      position += 1;
    }
  };
  for (const entry of entries) {
    // Skip completions, callee ids and the starts of steps, which belong to the row of their command.
    if (completions.has(entry.index) || entry.type === "CallInvocationIdCompletion" || entry.isStepStart)
      continue;
    addEventsUntil(Date.parse(entry.at));
    const outcome = entry.completedBy === undefined ? undefined : byIndex.get(entry.completedBy);
    const isNewAttempt = entry.attempt > attempt;
    attempt = Math.max(attempt, entry.attempt);
    rows.push({
      ...entryRow(entry),
      ...(entry.type === "Run" ? { fill: stepFill(entry, detail) } : {}),
      ...(entry.completed === false && detail.completedAt !== undefined
        ? {
            wasLeft: true,
            to: Date.parse(detail.completedAt),
          }
        : {}),
      ...(isUnstartedStep(entry) ? { isUnstarted: true, fill: "rest", to: Date.parse(entry.at) } : {}),
      ...(outcome === undefined ? {} : { outcome }),
      ...((outcome?.failure ?? entry.failure) === undefined ? {} : failureFields(entry, detail)),
      ...(isNewAttempt ? { attempt } : {}),
    });
  }
  addEventsUntil(Number.POSITIVE_INFINITY);
  return [...rows, ...waitRows(detail)];
}

function failureFields(
  entry: JournalEntryInfo,
  detail: InvocationDetail,
): Pick<JournalViewRow, "hasFailed" | "endedBy" | "fill"> {
  const { endedBy } = entry.type === "Output" ? detail : entry;
  return endedBy === undefined ? { hasFailed: true, fill: "stop" } : { endedBy, fill: "rest" };
}

function entryRow(entry: JournalEntryInfo): JournalViewRow {
  const { index, type, name, detail, at, completed, completedAt } = entry;
  const [what, fill] = LABELS[type] ?? [journalTypeLabel(type), "done"];
  const from = Date.parse(at);
  const label = name ?? (LABELS[type] === undefined ? detail : undefined);
  return {
    key: `entry ${index}`,
    index,
    what,
    ...(label === undefined ? {} : { name: label }),
    fill,
    from,
    to: completed === false ? undefined : completedAt === undefined ? from : Date.parse(completedAt),
    command: entry,
  };
}

/** Returns true if a step has no result yet and has failed at least once, under its own retry policy or the handler's. */
export function isFailingStep(entry: JournalEntryInfo, { lastFailure }: InvocationDetail): boolean {
  const { type, index, completed, stepFailures = 0, executions = 0 } = entry;
  if (type !== "Run" || completed !== false || isUnstartedStep(entry)) return false;
  return stepFailures > 0 || executions > 1 || lastFailure?.relatedEntry?.entryIndex === index;
}

function isUnstartedStep({ completed, executions, executionsUnknown }: JournalEntryInfo): boolean {
  return completed === false && executions === 0 && executionsUnknown === undefined;
}

/** Only a step that succeeded on its first execution has the color of success. */
function stepFill(entry: JournalEntryInfo, detail: InvocationDetail): TimelineBarFill {
  const { completed, stepFailures = 0, executions = 0, executionsUnknown = 0 } = entry;
  if (completed !== false)
    return stepFailures > 0 || executions + executionsUnknown > 1 ? "recovered" : "done";
  const isFailing = isFailingStep(entry, detail);
  if (detail.completedAt !== undefined) return isFailing ? "stop" : "rest";
  return isFailing ? "retry" : "run";
}

function eventRow(event: InvocationEventInfo, position: number): JournalViewRow {
  const at = Date.parse(event.at);
  const times = event.count === undefined ? "" : ` ${event.count} times`;
  const fill = event.kind.endsWith("failed") ? "retry" : "stop";
  return {
    key: `event ${position}`,
    what: `${event.kind.replaceAll("-", " ")}${times}`,
    fill,
    from: at,
    to: at,
    event,
  };
}

/** Returns a row for each thing that the invocation is currently waiting for, unless a command's row already shows it. */
function waitRows({ waitingFor = [] }: InvocationDetail): readonly JournalViewRow[] {
  return waitingFor.flatMap(({ kind, detail, since, entryIndex }, position) => {
    const fill = WAIT_FILLS[kind];
    if (fill === undefined || entryIndex !== undefined) return [];
    const from = Date.parse(since);
    const what = WAIT_WORDS[kind];
    const labels = what === undefined ? { what: "waiting for", name: detail } : { what };
    return [{ key: `wait ${position}`, ...labels, fill, from, to: undefined }];
  });
}

/** Converts an entry type to its label, such as "Run" to "step" and "SetState" to "set state". */
export function journalTypeLabel(type: string): string {
  return LABELS[type]?.[0] ?? type.replace(/(?<=[a-z])(?=[A-Z])/g, " ").toLowerCase();
}
