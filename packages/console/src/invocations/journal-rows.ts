/** The journal as rows on one scale of time: each command with its result, and the waits that no command stands for. */
import type { InvocationDetail, JournalEntryInfo } from "@holdfast/client";
import type { InvocationEvent, WaitInfo } from "@holdfast/protocol";

/** How the row's bar is filled. */
export type Fill = "code" | "retry" | "call" | "sleep" | "ask" | "queue" | "stop";

export type JournalRow = {
  readonly key: string;
  /** As in the journal, absent for what is not in it. */
  readonly index?: number;
  /** What it is, e.g. "step". */
  readonly what: string;
  readonly name?: string;
  readonly fill: Fill;
  /** Its outcome is a failure. The handler may have caught it. */
  readonly hasFailed?: boolean;
  /** The invocation ended before it had a result. */
  readonly wasLeft?: boolean;
  readonly from: number;
  /** Undefined while it goes on. */
  readonly to: number | undefined;
  /** The attempt that wrote it, if it is not the one of the row before. */
  readonly attempt?: number;
  readonly command?: JournalEntryInfo;
  /** The notification with its result. */
  readonly outcome?: JournalEntryInfo;
  readonly event?: InvocationEvent;
};

const WORDS: Readonly<Record<string, readonly [what: string, fill: Fill]>> = {
  Input: ["input", "code"],
  Output: ["result", "code"],
  Run: ["step", "code"],
  Sleep: ["sleep", "sleep"],
  Call: ["call", "call"],
  OneWayCall: ["send", "call"],
  AttachInvocation: ["wait for", "call"],
  GetPromise: ["promise", "ask"],
};

const WAIT_FILLS: Readonly<Partial<Record<WaitInfo["kind"], Fill>>> = {
  awakeable: "ask",
  signal: "ask",
  lock: "queue",
  limit: "queue",
  retry: "retry",
  deployment: "stop",
  operator: "stop",
};
const WAIT_WORDS: Readonly<Partial<Record<WaitInfo["kind"], string>>> = {
  retry: "until the next try",
  operator: "paused",
};

/** `entries` may be more than the details have. */
export function journalRows(
  detail: InvocationDetail,
  entries: readonly JournalEntryInfo[],
): readonly JournalRow[] {
  const completions = new Set(entries.flatMap(({ completedBy }) => completedBy ?? []));
  const byIndex = new Map(entries.map((entry) => [entry.index, entry]));
  const rows: JournalRow[] = [];
  let attempt = 1;
  let place = 0;
  const events = detail.events.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const addEventsUntil = (time: number): void => {
    for (
      let event = events[place];
      event !== undefined && Date.parse(event.at) < time;
      event = events[place]
    ) {
      rows.push(eventRow(event, place));
      place += 1;
    }
  };
  for (const entry of entries) {
    // Part of the row of its command, as is the id of a callee.
    if (completions.has(entry.index) || entry.type === "CallInvocationIdCompletion") continue;
    addEventsUntil(Date.parse(entry.at));
    const outcome = entry.completedBy === undefined ? undefined : byIndex.get(entry.completedBy);
    const isNewAttempt = entry.attempt > attempt;
    attempt = Math.max(attempt, entry.attempt);
    rows.push({
      ...entryRow(entry),
      ...(entry.completed === false && detail.completedAt !== undefined
        ? { wasLeft: true, to: Date.parse(detail.completedAt) }
        : {}),
      ...(outcome === undefined ? {} : { outcome }),
      ...((outcome?.failure ?? entry.failure) === undefined ? {} : { hasFailed: true, fill: "stop" }),
      ...(isNewAttempt ? { attempt } : {}),
    });
  }
  addEventsUntil(Number.POSITIVE_INFINITY);
  return [...rows, ...waitRows(detail)];
}

function entryRow(entry: JournalEntryInfo): JournalRow {
  const { index, type, name, detail, at, completed, completedAt } = entry;
  const [what, fill] = WORDS[type] ?? [wordsOf(type), "code"];
  const from = Date.parse(at);
  const shown = name ?? (WORDS[type] === undefined ? detail : undefined);
  return {
    key: `entry ${index}`,
    index,
    what,
    ...(shown === undefined ? {} : { name: shown }),
    fill,
    from,
    to: completed === false ? undefined : completedAt === undefined ? from : Date.parse(completedAt),
    command: entry,
  };
}

function eventRow(event: InvocationEvent, place: number): JournalRow {
  const at = Date.parse(event.at);
  const times = event.count === undefined ? "" : ` ${event.count} times`;
  const fill = event.kind.endsWith("failed") ? "retry" : "stop";
  return {
    key: `event ${place}`,
    what: `${event.kind.replaceAll("-", " ")}${times}`,
    fill,
    from: at,
    to: at,
    event,
  };
}

/** What it waits for at this moment, as far as no command says so. */
function waitRows({ waitingFor = [] }: InvocationDetail): readonly JournalRow[] {
  return waitingFor.flatMap(({ kind, detail, since, entryIndex }, place) => {
    const fill = WAIT_FILLS[kind];
    if (fill === undefined || entryIndex !== undefined) return [];
    const from = Date.parse(since);
    const what = WAIT_WORDS[kind];
    const words = what === undefined ? { what: "waits for", name: detail } : { what };
    return [{ key: `wait ${place}`, ...words, fill, from, to: undefined }];
  });
}

/** "Run" as "step", "SetState" as "set state". */
export function wordsOf(type: string): string {
  return WORDS[type]?.[0] ?? type.replace(/(?<=[a-z])(?=[A-Z])/g, " ").toLowerCase();
}
