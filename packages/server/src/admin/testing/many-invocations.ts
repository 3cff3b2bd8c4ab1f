/**
 * Makes the data directory of a server with many invocations, to measure lists and queries:
 *
 *     node packages/server/src/admin/testing/many-invocations.ts DIR [COUNT]
 *
 * Of each thousand, 900 have succeeded and 50 failed; the others sleep, wait for a promise, back off, are paused or scheduled. They have
 * no journals and no timers, so they stay as they are.
 */

import { columnsOf, type Invocation } from "@holdfast/engine";
import { encodeInvocation } from "@holdfast/engine/parts";
import { SqliteStore } from "@holdfast/storage/parts";

const DAY_MS = 86_400_000;
const ROWS_IN_COMMIT = 20_000;

export type ManyInvocations = {
  readonly count: number;
  /** The newest invocation is created then, the others in the day before. */
  readonly until: number;
};

export async function makeInvocations(dir: string, { count, until }: ManyInvocations): Promise<void> {
  await using store = await SqliteStore.open({ dir });
  for (let from = 0; from < count; from += ROWS_IN_COMMIT) {
    const length = Math.min(ROWS_IN_COMMIT, count - from);
    const writes = Array.from({ length }, (_, index) => {
      const row = manyth(from + index, until - Math.floor((DAY_MS * (count - from - index)) / count));
      return {
        table: "invocations" as const,
        key: row.id,
        value: encodeInvocation(row).slice(),
        columns: columnsOf(row),
      };
    });
    await store.commit(writes, 0);
  }
}

function idOf(index: number): string {
  return `inv_${((index * 2_654_435_761) % 2 ** 32).toString(36).padStart(8, "0")}${String(index).padStart(26, "0")}`;
}

export function manyth(index: number, at: number): Invocation {
  const row: Invocation = {
    id: idOf(index),
    target: { service: `service-${index % 20}`, handler: `handler-${index % 3}`, key: "", kind: "plain" },
    source: index % 10 === 0 ? { kind: "ingress", id: "" } : { kind: "invocation", id: idOf(index - 1) },
    idempotencyKey: undefined,
    inputHash: index,
    seedId: idOf(index),
    createdAt: at,
    modifiedAt: at + 40,
    status: "completed",
    scheduledAt: 0,
    startedAt: at + 1,
    completedAt: 0,
    deployment: "dp_1",
    attempt: 1,
    retryCount: 0,
    failuresSinceCommand: 0,
    restateVersion: 0,
    inherited: undefined,
    nextRetryAt: 0,
    timer: "",
    hasSlot: false,
    inboxSeq: 0,
    awaiting: undefined,
    lastFailure: undefined,
    events: [],
    open: new Map(),
    waiters: [],
    settledSignals: new Set(),
    namedSignals: new Map(),
    cancelledInAttempt: 0,
    output: undefined,
    result: undefined,
    breaks: [],
    expiresAt: 0,
    keptUntil: 0,
    recordedOn: "",
    lostAttempts: 0,
    journalLength: 0,
    commandCount: 0,
    journalBytes: 0,
    lastEntryAt: at,
    tail: [],
    storing: 0,
    chunks: [],
  };
  return { ...row, ...progressOf(index, at) };
}

function progressOf(index: number, at: number): Partial<Invocation> {
  const place = (index * 7) % 1_000;
  const open = { detail: "", since: at, timer: "", failures: 0, lastFailure: "", nextTryAt: 0 };
  const awaiting = { completions: [1], signals: [], namedSignals: [] };
  const failure = {
    kind: "attempt-failed" as const,
    at: at + 20,
    afterEntry: 1,
    code: "handler-error",
    message: `connection refused by 10.0.0.${index % 200}`,
    stacktrace: "",
    relatedCommandIndex: -1,
    relatedCommandName: "",
    count: 1,
  };
  if (place < 950) {
    const ends = {
      completedAt: at + 5 + (index % 977),
      expiresAt: at + 30 * DAY_MS,
      keptUntil: at + 30 * DAY_MS,
    };
    if (place < 900) return { ...ends, result: { kind: "value", value: new Uint8Array(40) } };
    return { ...ends, result: { kind: "failure", failure: { code: 500, message: failure.message } } };
  }
  if (place < 970) return { status: "suspended", awaiting, open: new Map([[1, { ...open, kind: "sleep" }]]) };
  if (place < 980)
    return {
      status: "suspended",
      awaiting,
      open: new Map([[1, { ...open, kind: "promise", detail: "approval" }]]),
    };
  const failed = { lastFailure: failure, events: [failure], retryCount: 6 };
  if (place < 990) return { status: "backing-off", nextRetryAt: at + 2 * DAY_MS, ...failed };
  if (place < 995) return { status: "paused", ...failed };
  return {
    status: "scheduled",
    scheduledAt: at + 2 * DAY_MS,
    attempt: 0,
    startedAt: 0,
    deployment: undefined,
  };
}

if (import.meta.main) {
  const [dir = "", count = "1000000"] = process.argv.slice(2);
  if (dir === "") throw new Error("Which directory?");
  await makeInvocations(dir, { count: Number(count), until: Date.now() });
}
