import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import type { InvocationDetail, JournalEntryInfo } from "./admin/invocations.ts";
import { attemptPeriods, callTimeSpent, type TimeBreakdownCategory } from "./time-breakdown.ts";

type Detail = Parameters<typeof callTimeSpent>[0];
type Break = NonNullable<InvocationDetail["breaks"]>[number];

/** Returns the timestamp this many seconds after the invocation was created. */
const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
const NOW = 1_000_000;

function entry(type: string, from: number, to?: number): JournalEntryInfo {
  const done = to === undefined ? { completed: false } : { completed: true, completedAt: at(to) };
  return { index: 0, kind: "command", type, at: at(from), attempt: 1, ...done };
}

function pause(why: Break["why"], from: number, to?: number): Break {
  return { why, from: at(from), ...(to === undefined ? {} : { to: at(to) }) };
}

function parts(
  detail: Partial<Detail>,
  entries: readonly JournalEntryInfo[] = [],
): Partial<Record<TimeBreakdownCategory, number>> {
  const whole = { createdAt: at(0), journalEntries: entries.length, ...detail };
  const { totalMs, parts: found } = callTimeSpent(whole, entries, NOW);
  assert.equal(
    found.reduce((sum, { ms }) => sum + ms, 0),
    totalMs,
  );
  return Object.fromEntries(found.map(({ kind, ms }) => [kind, ms / 1_000]));
}

test("every second belongs to one part, and the parts add up", () => {
  const detail = {
    scheduledAt: at(10),
    startedAt: at(15),
    completedAt: at(400),
    breaks: [
      pause("backing-off", 30, 50),
      pause("suspended", 100, 300),
      pause("ready", 300, 320),
      pause("paused", 330, 350),
    ],
  };
  const entries = [
    entry("Run", 15, 60),
    entry("Call", 60, 200),
    entry("Sleep", 190, 250),
    entry("GetPromise", 220, 240),
    entry("Run", 360, 390),
  ];
  assert.deepEqual(parts(detail, entries), {
    call: 140,
    steps: 15 + 10 + 30,
    // During the 50 s without a command, the invocation waited for an awakeable.
    decision: 20 + 50,
    sleep: 10 + 20 + 10,
    queue: 5 + 20,
    retry: 20,
    paused: 20,
    other: 10 + 10 + 10,
  });
});

test("ongoing spans count until now, and an invocation that has not started counts as queued", () => {
  assert.deepEqual(parts({}), { queue: 1_000 });
  assert.deepEqual(parts({ scheduledAt: at(2_000) }), { sleep: 1_000 });
  const open = { startedAt: at(0), breaks: [pause("suspended", 1)] };
  assert.deepEqual(parts(open, [entry("GetPromise", 0)]), { decision: 1_000 });
  assert.deepEqual(
    parts({ startedAt: at(0), journalEntries: 9 }, [entry("Run", 0, 400), entry("Run", 400, 500)]),
    {
      steps: 400,
      unread: 600,
    },
  );
});

test("attempts lie between the breaks", () => {
  const detail = { createdAt: at(0), journalEntries: 0, startedAt: at(5) };
  const ended = {
    ...detail,
    completedAt: at(60),
    breaks: [pause("backing-off", 10, 20), pause("suspended", 30, 60)],
  };
  assert.deepEqual(attemptPeriods(ended, NOW), [
    { from: 5_000, to: 10_000 },
    { from: 20_000, to: 30_000 },
  ]);
  assert.deepEqual(attemptPeriods({ ...detail, breaks: [pause("suspended", 10)] }, NOW), [
    { from: 5_000, to: 10_000 },
  ]);
  assert.deepEqual(attemptPeriods(detail, NOW), [{ from: 5_000, to: undefined }]);
  assert.deepEqual(attemptPeriods({ createdAt: at(0), journalEntries: 0 }, NOW), []);
});

test("the parts add up to the invocation's duration, however the spans overlap", async () => {
  const ms = fc.nat(100_000);
  const iso = (time: number): string => new Date(time).toISOString();
  const kinds = fc.constantFrom("Run", "Call", "Sleep", "GetPromise", "SetState");
  const spans = fc.array(fc.tuple(kinds, ms, ms), { maxLength: 20 });
  const breaks = fc.array(fc.tuple(fc.constantFrom("suspended", "ready", "backing-off", "paused"), ms, ms), {
    maxLength: 8,
  });
  await fc.assert(
    fc.property(spans, breaks, ms, ms, (commands, pauses, started, end) => {
      const entries = commands.map(([type, from, length]) => ({
        ...entry(type, 0),
        at: iso(from),
        completed: true,
        completedAt: iso(from + length),
      }));
      const detail: Detail = {
        createdAt: iso(0),
        startedAt: iso(started),
        completedAt: iso(end),
        journalEntries: entries.length,
        breaks: pauses.map(([why, from, length]) => ({ why, from: iso(from), to: iso(from + length) })),
      };
      const { totalMs, parts: found } = callTimeSpent(detail, entries, NOW);
      assert.equal(
        found.reduce((sum, part) => sum + part.ms, 0),
        totalMs,
      );
      assert.ok(end - totalMs < 1_000);
    }),
  );
});
