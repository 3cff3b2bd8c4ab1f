/** Extends random histories with handler rules, rates, weights, pauses, call options, and bursts of calls that have to queue. */
import { encodeMessage, MessageType, type Queueing } from "@holdfast/protocol";

import type { LimitRuleChange } from "../log-record.ts";
import { timerDueAt } from "../tables/tables.ts";
import { sessionMessage } from "./attempt.ts";
import type { Draws, HistoryTheme } from "./history-theme.ts";
import type { World } from "./test-world.ts";

const RULE_PATTERNS = [
  ...["mail/*", "mail/*", "mail/*", "mail/send", "cart/*", "cart/add", "cart/ada/*"].map(
    (name) => `handler:${name}`,
  ),
  "s",
  "s",
  "t",
  "*",
  "s/a",
  "s/*",
];
/**
 * The maximum number of in-flight invocations, including those that the base history creates. More would slow the history
 * down.
 */
const LIVE_MAX = 24;
const ENDED_MAX = 4;

export const ratesHistory: HistoryTheme = {
  step(world, draws) {
    if (!world.tables.limits.services.has("mail")) setRule(world, draws, "handler:mail/*");
    const kind = draws.below(18);
    if (kind < 5) send(world, draws);
    else if (kind < 9) finishOne(world, draws);
    else if (kind < 11) world.advance(draws.oneOf([5, 50, 100, 400, 61_000]));
    else if (kind < 12) fireLate(world, draws);
    else if (kind < 13) setRule(world, draws, draws.oneOf(RULE_PATTERNS));
    else if (kind < 15) retryRunning(world, draws);
    else if (kind < 16) cancelQueued(world, draws);
    else if (kind < 17) resumeOverdue(world, draws);
  },
  /** Fires the timers that overdue invocations are waiting for. */
  end: (world) => world.fireDue(),
};

function idsWith(world: World, isMeant: (status: string) => boolean): string[] {
  return [...world.tables.invocations.all()]
    .flatMap(([id, { status }]) => (isMeant(status) ? [id] : []))
    .sort();
}

function setRule(world: World, draws: Draws, pattern: string): void {
  const rate = {
    limit: draws.oneOf([1, 3, 10]),
    periodMs: draws.oneOf([100, 1_000]),
    burst: draws.oneOf([1, 1, 3]),
  };
  const rule: LimitRuleChange["rule"] = {
    concurrency: draws.oneOf([undefined, undefined, 1, 1, 2, 3, 0]),
    ...(draws.below(2) === 1 ? { rate } : {}),
    ...(draws.below(3) === 2 ? { weight: draws.oneOf([2, 3]) } : {}),
    ...(draws.below(8) === 7 ? { queueing: queueingOf(draws) } : {}),
    description: "",
    disabled: draws.below(12) === 11,
  };
  const running = idsWith(world, (status) => status === "running");
  const change = { pattern, rule: draws.below(6) === 5 ? undefined : rule, expectedVersion: -1, running };
  draws.apply({ kind: "change-limit-rules", changes: [change] });
}

function queueingOf(draws: Draws): Queueing {
  const some = (): Queueing =>
    draws.oneOf<Queueing>([
      { priority: draws.oneOf([1, -1, 2]) },
      { priority: draws.oneOf([1, -1]) },
      { expireAfterMs: draws.oneOf([0, 40, 300]) },
      { debounceMs: 100, ...(draws.below(2) === 1 ? { debounceMaxMs: 150 } : {}) },
      { singleton: "replace", expireAfterMs: draws.oneOf([0, 40]) },
      { debounceMs: 100, debounceMaxMs: draws.oneOf([0, 50]) },
      { singleton: draws.oneOf(["drop", "replace", "replace"] as const) },
    ]);
  return { ...some(), ...(draws.below(3) === 2 ? some() : {}) };
}

/** Sends one call or several identical ones, from a client or from a handler. */
function send(world: World, draws: Draws): void {
  const live = idsWith(world, (status) => status !== "completed");
  const ended = idsWith(world, (status) => status === "completed");
  for (const id of ended.slice(ENDED_MAX)) draws.apply({ kind: "purge", id, journalOnly: false });
  if (live.length >= LIVE_MAX) return;
  const mail = { service: "mail", handler: draws.oneOf(["send", "send", "list"]), key: "" };
  const cart = { service: "cart", handler: "add", key: draws.oneOf(["ada", "bob"]) };
  const flow = draws.oneOf([
    {},
    { scope: "s" },
    { scope: "s" },
    { scope: "t" },
    { scope: "s", limitKey: draws.oneOf(["a", "b"]) },
  ]);
  const address = {
    ...draws.oneOf([mail, mail, mail, cart, { service: "hasty", handler: "go", key: "" }]),
    ...flow,
  };
  const options = draws.below(2) === 1 ? { queueing: queueingOf(draws) } : undefined;
  const [caller] = draws.below(4) === 3 ? idsWith(world, (status) => status === "running") : [];
  for (let count = 1 + draws.below(3); count > 0; count--) {
    const id = world.idOf(address, undefined, "crowd");
    const row = world.tables.invocations.get(caller ?? "");
    if (row === undefined) {
      const target = { ...address, kind: address.key === "" ? "plain" : "exclusive" } as const;
      const input = encodeMessage({ type: MessageType.Input, headers: [], value: new Uint8Array(0) });
      const source = { kind: "ingress", id: "" } as const;
      const startAt = draws.oneOf([0, 0, 0, world.now + 450]);
      const call = { id, target, input, inputHash: 0, idempotencyKey: undefined, startAt, source };
      draws.apply({ kind: "invoke", ...call, ...(options === undefined ? {} : { extras: options }) });
      continue;
    }
    const [invocationIdCompletionId, completionId] = [
      world.takeCompletionId(row.id),
      world.takeCompletionId(row.id),
    ];
    const call = {
      ...address,
      ...options,
      parameter: new Uint8Array(0),
      headers: [],
      invocationIdCompletionId,
      completionId,
    };
    const messages = [sessionMessage({ type: MessageType.Call, ...call })];
    draws.apply({ kind: "attempt-messages", id: row.id, attempt: row.attempt, messages, childIds: [id] });
  }
}

function finishOne(world: World, draws: Draws): void {
  const running = idsWith(world, (status) => status === "running");
  if (running.length > 0) world.attempt(draws.oneOf(running)).end();
}

/** Queues calls for two limit keys in a paused scope, cancels one call, and then resumes the scope. */
function cancelQueued(world: World, draws: Draws): void {
  if (idsWith(world, (status) => status !== "completed").length >= LIVE_MAX) return;
  setConcurrency(draws, 0);
  const outcomes = ["a", "a", "b"].map((limitKey) => world.tryInvoke("hasty/go", { scope: "u", limitKey }));
  const cancelled = draws.oneOf(outcomes);
  if (cancelled.ok) draws.apply({ kind: "cancel", id: cancelled.detail?.id ?? "" });
  setConcurrency(draws, 1);
}

/** Queues a call in a paused scope, and resumes the scope after the call's deadline, but before its expiry timer fires. */
function resumeOverdue(world: World, draws: Draws): void {
  if (idsWith(world, (status) => status !== "completed").length >= LIVE_MAX) return;
  setConcurrency(draws, 0);
  world.tryInvoke("hasty/go", { scope: "u", queueing: { expireAfterMs: 1 } });
  world.now += 2;
  setConcurrency(draws, 1);
}

function setConcurrency(draws: Draws, concurrency: number): void {
  const rule = { concurrency, description: "", disabled: false };
  draws.apply({ kind: "change-limit-rules", changes: [{ pattern: "u", rule, expectedVersion: -1 }] });
}

/** Fails the running attempts several times in a row, so that retries compete with new calls for the rate limits. */
function retryRunning(world: World, draws: Draws): void {
  for (let round = draws.below(8); round >= 0; round--) {
    for (const id of idsWith(world, (status) => status === "running")) {
      const attempt = world.tables.invocations.get(id)?.attempt ?? 0;
      const failure = { code: "connection-lost", message: "lost", counted: false, pause: false };
      draws.apply({ kind: "attempt-lost", id, attempt, ...failure, retryDelayMs: 0 });
    }
    world.advance(draws.oneOf([100, 1_000]));
  }
}

/** Advances the clock without firing timers, as during an outage, and then fires either the earliest due timer or none. */
function fireLate(world: World, draws: Draws): void {
  world.now += draws.oneOf([30, 500]);
  const due = [...world.tables.timers.all()]
    .map(([key]) => key)
    .filter((key) => timerDueAt(key) <= world.now);
  draws.apply({ kind: "timers-fired", keys: due.sort().slice(0, draws.below(2)) });
}
