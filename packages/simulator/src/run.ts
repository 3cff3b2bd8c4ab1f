/**
 * Performs one run: creates the world for a seed, executes its plan and then removes all faults. After that, all work must
 * complete. Safety is checked throughout, and liveness at the end.
 */

import { verifyTables, type Tables } from "@holdfast/engine";
import type { Engine } from "@holdfast/server/internals";

import type { FinalState } from "./invariants/monitor.ts";
import type { WorldEvent } from "./invariants/world-event.ts";
import { ALWAYS_THROWN } from "./programs/interpret-library.ts";
import { programServices } from "./programs/services.ts";
import { subscriberServices } from "./programs/subscribers.ts";
import { createRandom } from "./random.ts";
import { addressOf, Chaos } from "./world/chaos.ts";
import type { Plan } from "./world/plan.ts";
import type { WorldMarker } from "./world/world-markers.ts";
import { World } from "./world/world.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
/**
 * The intervals between checks after the faults have been removed. They add up to months, because programs can wait for
 * hours or days, and dozens of copies of a program can queue for one lock and each hold it for days.
 */
const LOOKS_MS: readonly number[] = [
  SECOND,
  10 * SECOND,
  MINUTE,
  10 * MINUTE,
  30 * MINUTE,
  2 * HOUR,
  ...Array.from({ length: 1_200 }, () => 6 * HOUR),
];
/** All expired data is removed within this time. */
const RETENTION_LOOK_MS = 2 * HOUR;
/**
 * The longest check interval during which connections stay open. Before a longer interval, the connections are reset. The
 * check for stuck attempts runs first, so that a reset cannot hide them.
 */
const UNBROKEN_LOOK_MS = 2 * HOUR;
/**
 * The inactivity after which an attempt counts as stuck: the longest inactivity and abort timeouts of any run, plus a
 * margin.
 */
const STUCK_MS = 20 * MINUTE;
/** The time within which a cluster agrees on a leader and detects entries that its log has lost. */
const AGREED_MS = 30 * SECOND;
/** The event limit for one check interval. It is far above what a normal run needs, so reaching it indicates a livelock. */
const EVENTS_MAX = 3_000_000;
/** The event budget of a whole run, which bounds the time per seed. A run that exceeds it is judged on the events so far. */
const EVENTS_TOTAL_MAX = 5_000_000;
/**
 * How many times the operator resumes a paused invocation before killing it. This applies only to plans whose programs might
 * never make progress.
 */
const RESUMES_MAX = 4;

/** Receives every event in a world. If it throws, the run fails. */
export interface Observer {
  observe(event: WorldEvent, at: number, partition: number | undefined): void;
  /** Called for each partition when all faults have been removed and all work has completed. */
  atRest(finalState: FinalState, partition: number): void;
}

export type RunOptions = {
  readonly seed: string;
  readonly plan: Plan;
  readonly observers: readonly Observer[];
  /** Replaces the default event budget of the whole run. */
  readonly eventBudget?: number | undefined;
  readonly onVerb: (invocation: string, attempt: number, verb: string) => void;
  readonly accountOf: (invocation: string) => object | undefined;
};

export type RunResult = {
  readonly failure: Error | undefined;
  readonly events: number;
  readonly virtualMs: number;
  /** The number of faults that took effect, by kind. */
  readonly struck: ReadonlyMap<string, number>;
  /** The markers that only the world could observe. */
  readonly seen: ReadonlySet<WorldMarker>;
};

export async function run(options: RunOptions): Promise<RunResult> {
  const { seed, plan, observers } = options;
  const random = createRandom(seed);
  let healedAt = Number.POSITIVE_INFINITY;
  const world = new World({
    random: random.fork("world"),
    tuning: plan.tuning,
    services: (host, version) => [
      ...programServices(host, version),
      ...(plan.tuning.hasStreams === true ? subscriberServices() : []),
    ],
    observe: (event, at, partition) => {
      requireNoCutOff(event, world.scheduler.now - healedAt);
      for (const observer of observers) observer.observe(event, at, partition);
    },
    onVerb: options.onVerb,
    accountOf: options.accountOf,
  });
  const chaos = new Chaos(world, random.fork("chaos"));
  const rejected = (reason: unknown): void => world.fail(reason);
  process.on("unhandledRejection", rejected);
  try {
    world.start();
    for (const operation of plan.operations)
      world.scheduler.after(operation.at, () => world.clients.do(operation));
    for (const fault of plan.faults) world.scheduler.after(fault.at, () => chaos.strike(fault));
    const faultsEnd = await world.scheduler.run(plan.healAt, EVENTS_MAX);
    chaos.heal();
    healedAt = world.scheduler.now;
    if (world.cluster !== undefined) {
      const end = await world.scheduler.run(healedAt + AGREED_MS, EVENTS_MAX);
      if (end === "events" || faultsEnd === "events")
        throw new Error(
          `INV-1: the limit of ${EVENTS_MAX} events was reached before the cluster had recovered`,
        );
      world.cluster.requireAgreement();
    }
    if (world.cluster?.hasForgotten !== true) await settle(world, options);
  } catch (error) {
    world.fail(error);
  } finally {
    process.off("unhandledRejection", rejected);
  }
  return {
    failure: world.failure,
    events: world.scheduler.events,
    virtualMs: world.scheduler.now,
    struck: chaos.struck,
    seen: world.seen,
  };
}

/** Returns true if the plan has programs that behave differently from one attempt to the next. */
export function isUnstable({ operations }: Plan): boolean {
  return JSON.stringify(operations).includes('"kind":"unstable"');
}

/** Advances time until no work is left, then checks the final invariants. */
async function settle(world: World, options: RunOptions): Promise<void> {
  const { observers, plan, eventBudget = EVENTS_TOTAL_MAX } = options;
  const { attemptsMax } = plan.tuning.limits;
  const resumesMax = isUnstable(plan) ? RESUMES_MAX : Number.POSITIVE_INFINITY;
  const resumes = new Map<string, number>();
  for (const lookMs of LOOKS_MS) {
    if (lookMs > UNBROKEN_LOOK_MS) {
      for (const process of world.engines) requireNoStuckAttempt(process?.engine, attemptsMax);
      requireNoLostSession(world);
      // Reset idle connections, whose pings would otherwise dominate the cost of a simulated day.
      for (const link of ["handlers-1", "handlers-2"] as const) world.network.reset(addressOf(link));
    }
    const end = await world.scheduler.run(world.scheduler.now + lookMs, EVENTS_MAX);
    if (world.failure !== undefined) return;
    // Invocations that retry while a lock is held for weeks can exhaust the event budget. In that case, skip the liveness
    // check.
    if (world.scheduler.events > eventBudget) return;
    if (end === "events")
      throw new Error(`INV-1: the limit of ${EVENTS_MAX} events was reached within ${lookMs} ms`);
    const all = tablesOf(world);
    if (all === undefined) continue;
    for (const tables of all)
      if (lookMs === MINUTE || tables.backlog.queues.length > 0) requireConsistentTables(tables);
    const unfinished = unfinishedIn(all);
    // Cancel invocations that can never finish: those that always fail, and those whose journal is too full to accept a
    // signal.
    for (const id of [...unfinished.full, ...unfinished.broken]) world.clients.act(id, "cancel");
    for (const id of unfinished.paused) {
      const count = (resumes.get(id) ?? 0) + 1;
      resumes.set(id, count);
      world.clients.act(id, count > resumesMax ? "kill" : "resume");
    }
    if (unfinished.count === 0 && world.clients.pending === 0 && isQuiet(world)) {
      // Wait for retention to run. It runs periodically, on a clock that does not jump with the engine's clock.
      await world.scheduler.run(world.scheduler.now + RETENTION_LOOK_MS, EVENTS_MAX);
      if (world.failure !== undefined) return;
      requireNoLostSession(world);
      const finalState = {
        now: world.wall.now(),
        timerSlackMs: MINUTE,
        retentionSlackMs: RETENTION_LOOK_MS,
      };
      for (const [partition, tables] of all.entries())
        for (const observer of observers) observer.atRest({ ...finalState, tables }, partition);
      return;
    }
  }
  const left = tablesOf(world)?.map(describeUnfinished).join("; ") ?? "an engine is not running";
  throw new Error(`INV-1: work has not finished months after all faults were removed: ${left}`);
}

/** Returns the tables of each partition, or undefined if an engine is not running. */
function tablesOf({ engines }: World): Tables[] | undefined {
  const all = engines.flatMap((process) => process?.engine?.tables ?? []);
  return all.length === engines.length ? all : undefined;
}

function isQuiet({ engines }: World): boolean {
  return engines.every((process) => process?.isQuiet === true);
}

/**
 * Checks that no attempt is stuck. Without faults, an attempt must make progress, suspend or be aborted within its timeouts.
 * Call this before any action that could unblock an attempt.
 */
function requireNoStuckAttempt(engine: Engine | undefined, attemptsMax: number): void {
  const now = engine?.now() ?? 0;
  const rows = [...(engine?.tables.invocations.all() ?? [])];
  // An attempt that is waiting for a slot may have to wait for several other attempts to finish.
  const running = rows.filter(([, { status }]) => status === "running").length;
  const stuckMs = STUCK_MS * Math.max(1, Math.ceil(running / attemptsMax));
  for (const [id, row] of rows) {
    const silentMs = now - Math.max(row.modifiedAt, row.lastEntryAt);
    if (row.status === "running" && silentMs > stuckMs)
      throw new Error(`INV-9: attempt ${row.attempt} of ${id} has made no progress for ${silentMs} ms`);
  }
}

/**
 * Checks that no attempt hits the abort timeout once the faults have been removed. No simulated handler is inactive for that
 * long.
 */
function requireNoCutOff(event: WorldEvent, healedMs: number): void {
  if (event.kind !== "appended" || healedMs < STUCK_MS) return;
  for (const { body } of event.records) {
    if (body.kind === "attempt-lost" && body.code === "abort-timeout")
      throw new Error(`INV-9: attempt ${body.attempt} of ${body.id} stalled: ${body.message}`);
  }
}

/** Checks that the handler processes hold no attempts that are unknown to the engine. A killed attempt must not keep running. */
function requireNoLostSession(world: World): void {
  if (!isQuiet(world)) return;
  const runningAttempts = world.engines.reduce(
    (sum, each) => sum + (each?.engine?.health().runningAttempts ?? 0),
    0,
  );
  const processes = [...world.handlers(1), ...world.handlers(2)];
  const open = processes.reduce((sum, { sessionCount }) => sum + sessionCount, 0);
  // SDK-3: After the engine abandons an attempt, the handler process does not keep that attempt in memory.
  if (open > runningAttempts)
    throw new Error(
      `SDK-3: ${runningAttempts} attempts are running, but the handlers have ${open} open sessions`,
    );
}

/** Detects stuck queues early, because their timers could exhaust the event budget before the final liveness check. */
function requireConsistentTables(tables: Tables): void {
  const [found] = verifyTables(tables).problems;
  if (found !== undefined) throw new Error(`INV-1: ${found.subject} ${found.problem}`);
}

type Unfinished = {
  /** The number of in-flight invocations and of messages in outboxes. */
  readonly count: number;
  readonly paused: readonly string[];
  readonly full: readonly string[];
  /** The invocations that fail in every attempt and have not been cancelled yet. */
  readonly broken: readonly string[];
};

function unfinishedIn(all: readonly Tables[]): Unfinished {
  let count = all.reduce((sum, tables) => sum + messagesIn(tables), 0);
  const paused: string[] = [];
  const full: string[] = [];
  const broken: string[] = [];
  for (const tables of all)
    for (const [id, row] of tables.invocations.all()) {
      if (row.status === "completed") continue;
      count += 1;
      if (row.journalLength >= tables.settings.journalEntriesMax && row.cancelledInAttempt === 0)
        full.push(id);
      else if (
        row.cancelledInAttempt === 0 &&
        row.events.some(({ message }) => message.includes(ALWAYS_THROWN))
      )
        broken.push(id);
      else if (row.status === "paused") paused.push(id);
    }
  return { count, paused, full, broken };
}

function messagesIn({ partitions }: Tables): number {
  return partitions.others.reduce((sum, to) => sum + partitions.link(to).tail - partitions.link(to).head, 0);
}

function describeUnfinished(tables: Tables): string {
  const unfinished: string[] = [];
  for (const [id, row] of tables.invocations.all())
    if (row.status !== "completed") unfinished.push(`${id} ${row.status}: ${row.lastFailure?.message ?? ""}`);
  return `${messagesIn(tables)} messages and ${unfinished.length} invocations in flight: ${unfinished.slice(0, 5).join("; ")}`;
}
