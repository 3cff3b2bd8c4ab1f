/** Breaks down where an invocation's time went. The console shows the result as a bar, and the CLI as a line of text. */

import type { InvocationDetail, JournalEntryInfo } from "./admin/invocations.ts";

export const TIME_BREAKDOWN_LABELS = {
  /** Executing steps. For a step with its own `retry`, this includes the delays between executions. */
  steps: "steps",
  /** Waiting for the next attempt to become due. */
  retry: "retry delays",
  /** Waiting for the key's lock, or for capacity under the scope's limits. */
  queue: "queue and limits",
  call: "calls",
  decision: "promises, signals and events",
  /** A sleep or a delayed start. */
  sleep: "sleeps",
  paused: "paused",
  /** The handler's own code between steps, replays, and the latency between the server and the handler's process. */
  other: "outside steps",
  /** The time after the last entry that was read. */
  unread: "not analyzed",
} as const;
export type TimeBreakdownCategory = keyof typeof TIME_BREAKDOWN_LABELS;

/** The maximum number of journal entries to read. The time after them is reported as "not analyzed". */
export const TIME_BREAKDOWN_ENTRIES_MAX = 20_000;

export type CallTimeSpent = {
  readonly totalMs: number;
  /** The non-empty parts, longest first. Overlapping times count once, so the parts add up to the total. */
  readonly parts: ReadonlyArray<{ readonly kind: TimeBreakdownCategory; readonly ms: number }>;
};

type Timed = Pick<
  InvocationDetail,
  "createdAt" | "scheduledAt" | "startedAt" | "completedAt" | "breaks" | "journalEntries"
>;

/**
 * The kinds of time spans, in order of precedence. Where spans overlap, the time is attributed to the kind that is listed
 * first.
 */
const SPAN_KINDS = [
  "paused",
  "queue",
  "retry",
  "unread",
  "callees",
  "suspended",
  "steps",
  "decision",
  "call",
  "sleep",
] as const;
type SpanKind = (typeof SPAN_KINDS)[number];
type Span = { readonly cover: SpanKind; readonly from: number; readonly to: number };

const BY_BREAK = {
  paused: "paused",
  ready: "queue",
  "backing-off": "retry",
  suspended: "suspended",
} as const;
const BY_COMMAND: Readonly<Record<string, SpanKind>> = {
  Run: "steps",
  Call: "call",
  EndCalls: "callees",
  AttachInvocation: "call",
  GetPromise: "decision",
  RequestEvent: "decision",
  Sleep: "sleep",
};

const SECOND = 1_000;
const TENTH = 100;
const TENTHS_BELOW = 10 * SECOND;

/**
 * Computes the time breakdown. `entries` is the prefix of the journal that was read. `now` is the end time for anything
 * still in progress, in epoch milliseconds.
 */
export function callTimeSpent(
  detail: Timed,
  entries: readonly JournalEntryInfo[],
  now: number,
): CallTimeSpent {
  const from = Date.parse(detail.createdAt);
  const to = Math.max(from, detail.completedAt === undefined ? now : Date.parse(detail.completedAt));
  const spent = new Map<TimeBreakdownCategory, number>();
  for (const { kind, ms } of slices(collectSpans(detail, entries, to), from, to))
    spent.set(kind, (spent.get(kind) ?? 0) + ms);
  return roundParts(spent, to - from);
}

function collectSpans(detail: Timed, entries: readonly JournalEntryInfo[], end: number): readonly Span[] {
  const { createdAt, scheduledAt, startedAt, breaks = [], journalEntries } = detail;
  const [created, started] = [Date.parse(createdAt), parseTime(startedAt) ?? end];
  const due = Math.min(started, Math.max(created, parseTime(scheduledAt) ?? created));
  const spans: Span[] = [
    { cover: "sleep", from: created, to: due },
    { cover: "queue", from: due, to: started },
  ];
  for (const { why, from, to } of breaks)
    spans.push({ cover: BY_BREAK[why], from: Date.parse(from), to: parseTime(to) ?? end });
  for (const { type, at, completed, completedAt } of entries) {
    const cover = BY_COMMAND[type];
    const closed = parseTime(completedAt) ?? (completed === false ? end : undefined);
    if (cover !== undefined && closed !== undefined) spans.push({ cover, from: Date.parse(at), to: closed });
  }
  const last = entries.at(-1);
  if (last !== undefined && entries.length < journalEntries)
    spans.push({ cover: "unread", from: Date.parse(last.at), to: end });
  return spans;
}

/** Splits the time range wherever a span starts or ends, and classifies each slice. */
function* slices(
  spans: readonly Span[],
  from: number,
  to: number,
): Generator<{ readonly kind: TimeBreakdownCategory; readonly ms: number }> {
  const marks = spans
    .filter((span) => span.to > span.from)
    .flatMap((span) => [
      { at: span.from, cover: span.cover, change: 1 },
      { at: span.to, cover: span.cover, change: -1 },
    ])
    .toSorted((a, b) => a.at - b.at);
  const open = new Map<SpanKind, number>();
  let last = from;
  for (const { at, cover, change } of [...marks, { at: to, cover: "sleep" as const, change: 0 }]) {
    const next = Math.min(to, Math.max(last, at));
    if (next > last) yield { kind: classifyTime(open), ms: next - last };
    last = next;
    open.set(cover, (open.get(cover) ?? 0) + change);
  }
}

function classifyTime(open: ReadonlyMap<SpanKind, number>): TimeBreakdownCategory {
  const covers = SPAN_KINDS.filter((cover) => (open.get(cover) ?? 0) > 0);
  const [first, ...others] = covers;
  if (first === undefined) return "other";
  // A failed handler has abandoned its other open commands.
  if (first === "callees") return "call";
  if (first !== "suspended") return first;
  // The invocation is suspended, so ignore open steps, which cannot be running. If no other command is open, it is waiting
  // for an awakeable or a signal.
  const waits = others.find((cover) => cover !== "steps" && cover !== "callees");
  return waits === undefined || waits === "suspended" ? "decision" : waits;
}

/** Rounds the parts to readable units with the largest remainder method, so that the displayed numbers add up. */
function roundParts(spent: ReadonlyMap<TimeBreakdownCategory, number>, total: number): CallTimeSpent {
  const unit = total >= TENTHS_BELOW ? SECOND : total >= SECOND ? TENTH : 1;
  const totalMs = Math.floor(total / unit) * unit;
  const parts = [...spent].map(([kind, ms]) => ({ kind, ms: Math.floor(ms / unit) * unit, lost: ms % unit }));
  let left = totalMs - parts.reduce((sum, { ms }) => sum + ms, 0);
  for (const part of parts.toSorted((a, b) => b.lost - a.lost)) {
    if (left < unit) break;
    part.ms += unit;
    left -= unit;
  }
  return {
    totalMs,
    parts: parts
      .filter(({ ms }) => ms > 0)
      .toSorted((a, b) => b.ms - a.ms)
      .map(({ kind, ms }) => ({ kind, ms })),
  };
}

/** Returns the periods during which an attempt of the invocation was running. */
export function attemptPeriods(
  { startedAt, completedAt, breaks = [] }: Timed,
  now: number,
): ReadonlyArray<{ readonly from: number; readonly to: number | undefined }> {
  const attempts: Array<{ readonly from: number; readonly to: number | undefined }> = [];
  let from = parseTime(startedAt);
  for (const pause of breaks) {
    if (from !== undefined) attempts.push({ from, to: Date.parse(pause.from) });
    from = parseTime(pause.to);
  }
  // An invocation that completed during a break had no attempt after it.
  const end = parseTime(completedAt);
  const isOver = from === undefined || (end !== undefined && from >= end && attempts.length > 0);
  if (from !== undefined && !isOver)
    attempts.push({ from, to: end === undefined ? undefined : Math.min(end, now) });
  return attempts;
}

function parseTime(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Date.parse(text);
}
