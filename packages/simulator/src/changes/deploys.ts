/**
 * Runs random programs on the real engine through a series of deploys. Each deploy changes the code of every in-flight
 * invocation, runs the replay check, and then moves all invocations to the new code regardless of the verdicts.
 */

import { setImmediate } from "node:timers";
import { setImmediate as nextTurn } from "node:timers/promises";

import { IN_PROCESS_SCHEME, type Invocation, type RecordBody } from "@holdfast/engine";
import {
  decodeMessage,
  decodeValue,
  MessageType,
  isUndoStep,
  stepRole,
  type HandlerEndpoint,
  type InputCommand,
  type LogEntry,
  type ProtocolMessage,
  type Verdict,
} from "@holdfast/protocol";
import { inProcessEndpoint } from "@holdfast/sdk";
import { OrphanedExecutions } from "@holdfast/sdk/internals";
import { runCompatCheck, Engine, LocalClient, VirtualClock } from "@holdfast/server/internals";
import { MemoryLogData, MemoryLog, MemoryStore, MemoryStoreData } from "@holdfast/storage";

import { PlainHost } from "../programs/plain-host.ts";
import type { Program } from "../programs/program.ts";
import { programServices } from "../programs/services.ts";
import type { Random } from "../random.ts";
import { changeableProgram, applyRandomChange, CHANGES, type Body, type Change } from "./change.ts";
import { changedSchema, SCHEMA_CHANGES, type SchemaChange } from "./schema.ts";

/** The check's verdict for one changed program, and what then actually happened in the engine. */
export type Comparison = {
  readonly change: Change;
  readonly verdict: Verdict;
  /** The error that the change caused on the new code, or undefined if the invocation continued. See `Deploys.#stopOf`. */
  readonly stop: string | undefined;
  /** True if the invocation failed. It might also have failed with its old code. */
  readonly hasFailed: boolean;
  readonly isOpen: boolean;
  readonly before: Body;
  readonly after: Body;
};

const START = 1_893_456_000_000;
/** The number of event-loop ticks without a durable write after which the engine is considered idle until the clock advances. */
const IDLE_TURNS = 3;
/**
 * The possible lifetimes of a code version. Even the shortest is longer than the time that the SDK waits before it reports a
 * mismatch.
 */
const LIFETIMES_MS = [500, 2_000, 20_000, 300_000];
/** The number of steps in which the clock advances through a version's lifetime. */
const TICKS = 6;

/**
 * The timers for replay checks. A check uses a timer only to wait before it reports a mismatch. Nothing in these programs
 * takes real time, so short timers fire after one tick.
 */
const REPLAY_TIMERS = {
  set(ms: number, callback: () => void): () => void {
    const timer = { isSet: ms < 1_000 };
    setImmediate(() => timer.isSet && callback());
    return () => (timer.isSet = false);
  },
};

const UNKNOWN_RESULTS: ReadonlySet<number> = new Set([
  MessageType.RunCompletion,
  MessageType.CallCompletion,
  MessageType.GetPromiseCompletion,
  MessageType.AttachInvocationCompletion,
  MessageType.GetInvocationOutputCompletion,
  MessageType.RescheduleCompletion,
]);

type Changed = Pick<Comparison, "change" | "before" | "after"> & {
  /** The prefix of the `place` of every node that the change added. */
  readonly name: string;
  /** The state of the invocation at the time of the check. */
  readonly checked: Pick<Invocation, "attempt" | "journalLength" | "awaiting">;
};

function isBeyondLookAhead(message: ProtocolMessage): boolean {
  if (message.type === MessageType.Run) return stepRole(message) !== "clock" && !isUndoStep(message);
  if (message.type === MessageType.Signal) return message.note === undefined;
  return UNKNOWN_RESULTS.has(message.type);
}

function hasPendingStep(journal: readonly ProtocolMessage[]): boolean {
  const pending = new Set<number>();
  for (const message of journal) {
    if (message.type === MessageType.Run) pending.add(message.completionId);
    else if (message.type === MessageType.RunCompletion) pending.delete(message.completionId);
  }
  return pending.size > 0;
}

export class Deploys extends PlainHost {
  protected readonly clock: VirtualClock = new VirtualClock(START);
  protected client!: LocalClient;
  readonly #random: Random;
  readonly #endpoints = new Map<string, HandlerEndpoint>();
  #engine!: Engine;
  #version = 0;
  /** The code that each invocation is currently running. */
  readonly #bodies = new Map<string, Body>();
  readonly #stops = new Map<string, string>();

  private constructor(random: Random) {
    super();
    this.#random = random;
  }

  static async open(random: Random): Promise<Deploys> {
    const world = new Deploys(random);
    world.#serve(new Map(), new Map());
    const ids = random.fork("ids");
    const fail = (reason: unknown): never => {
      throw reason instanceof Error ? reason : new Error(String(reason));
    };
    world.#engine = await Engine.open({
      clock: world.clock,
      log: await MemoryLog.open({ memory: new MemoryLogData() }),
      store: await MemoryStore.open({ memory: new MemoryStoreData() }),
      endpoints: world.#endpoints,
      outside: { fillRandom: (bytes) => bytes.set(ids.bytes(bytes.length)) },
      failures: {
        write: ({ invocation: { id }, message }) => {
          // Ignore the programs' own steps, which fail on purpose.
          if (!/^(?:step "|fault at |took longer )/.test(message) && !world.#stops.has(id))
            world.#stops.set(id, message);
        },
      },
      onFailed: fail,
      onWarning: fail,
    });
    world.client = new LocalClient(world.#engine);
    return world;
  }

  #serve(bodies: ReadonlyMap<string, Body>, schemas: ReadonlyMap<string, SchemaChange>): string {
    const { clock } = this;
    const services = programServices(this, 1, { bodies, input: changedSchema(this.#version, schemas) });
    const environment = {
      now: () => clock.now(),
      elapsed: () => clock.elapsed(),
      timers: { set: (ms: number, wake: () => void) => clock.after(ms, wake) },
      trialTimers: REPLAY_TIMERS,
      left: new OrphanedExecutions(),
    };
    const name = `version-${this.#version}`;
    // If a cancelled invocation does not match its journal, it completes instead of failing its attempt. The mismatch is
    // reported only in the SDK's log.
    const log = ({ invocationId, message }: LogEntry): void => {
      if (message.startsWith("not retrying, because the invocation was cancelled"))
        this.#stops.set(invocationId, message);
    };
    this.#endpoints.set(name, inProcessEndpoint(services, { log, callSites: false }, environment));
    return name;
  }

  /**
   * Starts the given number of programs, lets them run, and deploys a change. Returns a comparison for each invocation that
   * had an attempt on the new code.
   */
  async deploy(programs: number): Promise<Comparison[]> {
    await Promise.all(Array.from({ length: programs }, () => this.submit(changeableProgram(this.#random))));
    await this.#settle();
    this.#version += 1;
    const open = [...this.#engine.tables.invocations.all()].flatMap(([, row]) =>
      row.status === "completed" ? [] : [row],
    );
    const schemas = new Map<string, SchemaChange>();
    const changes = new Map(
      open.map((row, index) => [row.id, this.#change(row, `v${this.#version}-${index}`, schemas)]),
    );
    const name = this.#serve(new Map(Array.from(changes, ([id, { after }]) => [id, after])), schemas);
    const { manifest } = this.#endpoints.get(name) as HandlerEndpoint;
    const code = { id: this.#engine.deploymentId(), url: IN_PROCESS_SCHEME + name, headers: {}, manifest };

    const verdicts = new Map<string, Verdict>();
    const [executions, progress] = [this.executions, this.#engine.progress];
    await runCompatCheck(this.#engine, code, { onVerdict: ({ id, verdict }) => verdicts.set(id, verdict) });
    if (executions !== this.executions || progress !== this.#engine.progress)
      throw new Error("The replay check executed a step or changed the engine's state");

    this.#stops.clear();
    await this.#takeOver(
      { kind: "register-deployment", ...code, metadata: {}, force: false, breaking: false, dryRun: false },
      open,
    );
    return [...changes].flatMap(([id, each]) => {
      const { change, before, after, checked } = each;
      const [verdict, row] = [verdicts.get(id), this.#engine.tables.invocations.get(id)];
      if (verdict === undefined) throw new Error(`The replay check returned no verdict for ${id}`);
      if (row?.attempt === checked.attempt) return [];
      const stop = this.#stops.get(id) ?? (row && this.#stopOf(row, each));
      // Adopt the new code only if the invocation survived it. Otherwise the next change is applied to its old code.
      if (stop === undefined) this.#bodies.set(id, after);
      const [hasFailed, isOpen] = [
        row?.result?.kind === "failure",
        row !== undefined && row.status !== "completed",
      ];
      return [{ change, before, after, verdict, stop, hasFailed, isOpen }];
    });
  }

  /**
   * Describes a problem that the change caused without failing an attempt, or returns undefined. The look-ahead cannot see
   * past a step, call result or signal, so problems are ignored if the invocation has had one of those since the check.
   * Problems are also ignored if a timer has fired and a step was pending at the time of the check, because the look-ahead
   * ends at that step even if a sleep races with it.
   */
  #stopOf(row: Readonly<Invocation>, { name, checked }: Changed): string | undefined {
    const journal = this.#engine.tables.journal(row).map((entry) => decodeMessage(entry.type, entry.body));
    const since = journal.slice(checked.journalLength);
    if (since.some(isBeyondLookAhead)) return undefined;
    const hasTimerFired = since.some(({ type }) => type === MessageType.SleepCompletion);
    if (hasTimerFired && hasPendingStep(journal.slice(0, checked.journalLength))) return undefined;
    if (row.result?.kind === "failure") {
      const { message } = row.result.failure;
      return message.includes(`${name}.`) ? message : undefined;
    }
    const [was, is] = [checked, row].map(
      ({ awaiting }) => awaiting?.namedSignals.map(([signal]) => signal) ?? [],
    );
    const lost = was?.find((signal) => is?.includes(signal) === false);
    const hasGained = is?.some((signal) => was?.includes(signal) === false) === true;
    return lost !== undefined && hasGained ? `no longer waits for ${lost}` : undefined;
  }

  #change(row: Readonly<Invocation>, name: string, schemas: Map<string, SchemaChange>): Changed {
    const random = this.#random;
    const [entry] = this.#engine.tables.journal(row, 1);
    const input = decodeValue(
      (decodeMessage(entry?.type ?? 0, entry?.body ?? new Uint8Array()) as InputCommand).value,
    ) as Program;
    const before = this.#bodies.get(row.id) ?? input.body;
    const checked = { attempt: row.attempt, journalLength: row.journalLength, awaiting: row.awaiting };
    const program = {
      target: input.target,
      body: before.length === 0 ? [{ kind: "read", what: "log" } as const] : before,
    };
    for (;;) {
      const change = random.pick(CHANGES);
      if (change === "other schema" && row.target.kind === "plain") {
        schemas.set(JSON.stringify(input), random.pick(SCHEMA_CHANGES));
        return { change, before, after: before, name, checked };
      }
      const after = change === "other schema" ? undefined : applyRandomChange(random, program, change, name);
      if (after !== undefined) return { change, before, after, name, checked };
    }
  }

  /** Performs the equivalent of `deployments register` and `invocations resume --on`, and then advances the clock. */
  async #takeOver(
    registration: RecordBody & { id: string },
    open: ReadonlyArray<Readonly<Invocation>>,
  ): Promise<void> {
    const moves = open.flatMap(({ id, attempt, status }): RecordBody[] => [
      ...(attempt > 0 && (status === "running" || status === "ready")
        ? [{ kind: "pause", id } as const]
        : []),
      ...(attempt > 0 ? [{ kind: "resume", id, deployment: registration.id } as const] : []),
    ]);
    for (const outcome of await Promise.all(
      [registration, ...moves].map((body) => this.#engine.propose(body)),
    ))
      if (!outcome.ok) throw new Error(outcome.message);
    const tickMs = this.#random.pick(LIFETIMES_MS) / TICKS;
    for (let tick = 0; tick <= TICKS; tick++) {
      const until = this.clock.now() + (tick === 0 ? 0 : Math.ceil(tickMs));
      while (this.clock.step(until));
      await this.#settle();
    }
  }

  async #settle(): Promise<void> {
    let seen = -1;
    for (let idle = 0; idle < IDLE_TURNS; idle++) {
      await nextTurn();
      await this.settleHandedOver();
      if (this.#engine.progress !== seen) idle = -1;
      seen = this.#engine.progress;
    }
  }

  close(): void {
    this.#engine.abandon();
  }
}
