/**
 * The real engine for users' tests, with a log in memory and a clock that the test moves. A wait of three days takes no real
 * time.
 */

// Not the globals, which tests replace by fake ones.
import { performance } from "node:perf_hooks";
import { clearImmediate, setImmediate } from "node:timers";

import { defaultFoldSettings, type FoldSettings } from "@holdfast/engine";
import {
  parseDuration,
  shownLine,
  type AnyHandlerRef,
  type ArgsOf,
  type FlowControl,
  type QueueOptions,
  type HandlerEndpoint,
  type LogSink,
  type OutputOfRef,
  type Servable,
} from "@holdfast/protocol";
import { type PartitionLog, LogMemory, MemoryLog, MemoryStore, StoreMemory } from "@holdfast/storage";

import { VirtualClock } from "../base/virtual-clock.ts";
import { Engine, type EngineLimits } from "../engine/engine.ts";
import { embeddedFailures, endpointsOf } from "../invoker/own-endpoints.ts";
import type { CheckpointThresholds } from "../partition/checkpointer.ts";
import { declaredWarnings } from "../schedules/schedule-review.ts";
import { LocalClient, type LocalHandle, type LocalSendOptions, type LocalWorkflow } from "./local-client.ts";
import { ReplayAlways } from "./replay-always.ts";
import { StandstillWarning } from "./standstill.ts";

/** 2030-01-01T00:00:00Z, which differs clearly from the present time. */
const DEFAULT_START = 1_893_456_000_000;
/** The engine counts as idle after this many turns of the event loop without work. */
const IDLE_TURNS = 3;
/** How long to wait for a step that does real work, in real ms. Limited, because a step may wait for the test itself. */
const STEP_WAIT_MS_MAX = 100;
const RETENTION_INTERVAL_MS = 3_600_000;

export type TestEngineOptions = {
  readonly services: readonly Servable[];
  /** Start of the virtual clock, milliseconds since the epoch. Default: 2030-01-01. */
  readonly startTime?: number;
  /** Overrides of the defaults for timeouts, retries, retention, and the size of journals and state. */
  readonly settings?: Partial<FoldSettings>;
  readonly limits?: Partial<EngineLimits>;
  /** When checkpoints are taken. */
  readonly checkpoints?: Partial<CheckpointThresholds>;
  /** Receives the log of handlers, and messages about failed attempts. Default: the console. */
  readonly log?: LogSink;
  /**
   * "always": after every step, sleep and call the handler is replayed from its beginning, as after a crash. If it reads the clock or
   * chance outside of a step, or if two replays differ, what the test awaits throws a ReplayError that names the place.
   */
  readonly replay?: "always";
};

/**
 * Starts a test engine. Close it at the end of the test, or write `await using engine = await createTestEngine(…)`.
 *
 * `services` must hold every service that the handlers call. A call of one that is missing is logged and retried.
 *
 * Its clock stands still until `advance` moves it, and handlers see that clock in `ctx.date`. After a failed attempt, advance by a
 * third more than the `retry` option says. If a test awaits a result that needs the clock to move, a warning says so.
 *
 * @example
 * const engine = await createTestEngine({ services: [deploy, cleanup] });
 * const handle = await engine.send(deploy, { app: "shop", rev: "42" });
 * await engine.advance("3d");
 * assert.equal(await handle.attach(), "live");
 */
export function createTestEngine(options: TestEngineOptions): Promise<TestEngine> {
  return TestEngine.open(options);
}

/** For warnings about schedules and limit rules. The engine's own warnings fail the test. */
function printWarning(message: string): void {
  console.warn(`holdfast: ${shownLine(message)}`);
}

export type TestEngineInternals = {
  /** Opens the log at each start. */
  readonly openLog?: (memory: LogMemory) => Promise<PartitionLog>;
  /** Endpoints to use in place of one for `services`. More may be added while the engine runs. */
  readonly endpoints?: ReadonlyMap<string, HandlerEndpoint>;
};

export class TestEngine extends LocalClient {
  readonly engine: Engine;
  readonly clock: VirtualClock;
  readonly #parts: Parts;
  readonly #standstill: StandstillWarning;
  readonly #replays: ReplayAlways | undefined;
  readonly #awaitedSchemas: ReadonlySet<unknown>;
  /** Value of `progress` when waiting for steps was given up, because they wait for the test. */
  #gaveUpAt = -1;
  #hasCrashed = false;

  private constructor(
    engine: Engine,
    parts: Parts,
    awaitedSchemas: ReadonlySet<unknown>,
    replays: ReplayAlways | undefined,
  ) {
    super(engine, printWarning);
    this.#replays = replays;
    this.#awaitedSchemas = awaitedSchemas;
    this.engine = engine;
    this.clock = parts.clock;
    this.#parts = parts;
    this.#standstill = new StandstillWarning(engine, parts.clock, embeddedFailures(parts.options.log).log);
  }

  /** `internals` is for tests of the engine itself. */
  static async open(options: TestEngineOptions, internals: TestEngineInternals = {}): Promise<TestEngine> {
    const clock = new TestClock(options.startTime ?? DEFAULT_START);
    return TestEngine.#start({
      clock,
      memory: new LogMemory(),
      store: new StoreMemory(),
      options,
      internals,
    });
  }

  static async #start(parts: Parts): Promise<TestEngine> {
    const { settings, limits, checkpoints, log } = parts.options;
    const { openLog, endpoints } = parts.internals;
    const awaitedSchemas = new Set<unknown>();
    const replays = replaysOf(parts.options);
    const served = endpoints ?? endpointsFor(parts, awaitedSchemas, replays);
    using untilOpen = new DisposableStack();
    untilOpen.defer(() => replays?.stop());
    replays?.listen();
    const engine = await Engine.open({
      clock: parts.clock,
      log: await (openLog?.(parts.memory) ?? MemoryLog.open({ memory: parts.memory })),
      store: await MemoryStore.open({ memory: parts.store }),
      endpoints: served,
      failures: embeddedFailures(log),
      retentionIntervalMs: RETENTION_INTERVAL_MS,
      settings: { ...defaultFoldSettings, ...settings },
      ...(limits === undefined ? {} : { limits }),
      ...(checkpoints === undefined ? {} : { checkpoints }),
      onFailed: (reason) => {
        throw reason;
      },
      onWarning: (message) => {
        throw new Error(message);
      },
    });
    untilOpen.move();
    for (const { manifest } of served.values()) declaredWarnings(manifest.services).forEach(printWarning);
    return new TestEngine(engine, parts, awaitedSchemas, replays);
  }

  /** The handle keeps its result, however far the clock is moved beyond the retention. */
  override async send<Ref extends AnyHandlerRef>(
    ref: Ref,
    ...args: [...ArgsOf<Ref>, options?: LocalSendOptions]
  ): Promise<LocalHandle<OutputOfRef<Ref>>> {
    const handle = await super.send(ref, ...(args as unknown as ArgsOf<Ref>));
    const kept = this.#keepResult<OutputOfRef<Ref>>(handle.invocationId);
    return { ...handle, ...orKept(handle, kept) };
  }

  /** After its `submit`, the handle keeps the result as that of `send` does. */
  override workflow<Ref extends AnyHandlerRef>(
    workflow: Ref,
    key: string,
    flow?: FlowControl & QueueOptions,
  ): LocalWorkflow<Ref> {
    const run = super.workflow(workflow, key, flow);
    let kept: KeptResult<OutputOfRef<Ref>> | undefined;
    return {
      ...run,
      ...orKept(run, () => kept?.()),
      submit: async (...args) => {
        const submitted = await run.submit(...args);
        kept = this.#keepResult(submitted.invocationId);
        return submitted;
      },
    };
  }

  #keepResult<Output>(id: string): KeptResult<Output> {
    const result = super.handle<Output>(id).attach();
    result.catch(() => {}); // The test gets the failure if it asks.
    return () => (this.engine.tables.invocations.get(id) === undefined ? result : undefined);
  }

  /** Returns a handle for an invocation whose id is known. */
  override handle<Output = unknown>(invocationId: string): LocalHandle<Output> {
    const handle = super.handle<Output>(invocationId);
    return {
      ...handle,
      attach: async () => {
        using _ = this.#standstill.watch(invocationId);
        return await (this.#replays?.guard(handle.attach()) ?? handle.attach());
      },
    };
  }

  /**
   * Runs everything that is due, without moving the clock. If a step or a schema waits for something outside of the engine, this
   * waits at most a tenth of a second of real time.
   */
  async settle(): Promise<void> {
    await this.#whenIdle();
    while (this.clock.step(this.clock.elapsed())) await this.#whenIdle();
    this.#replays?.requireTold();
  }

  async #whenIdle(): Promise<void> {
    let idle = 0;
    let seen = this.engine.progress;
    let busySince = performance.now();
    while (idle < IDLE_TURNS) {
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
      const moved = this.engine.progress !== seen;
      seen = this.engine.progress;
      if (moved) busySince = performance.now();
      const isQuiet = this.engine.isQuiet && this.#awaitedSchemas.size === 0;
      const isWaiting = !moved && !isQuiet && this.#gaveUpAt !== seen;
      if (isWaiting && performance.now() - busySince >= STEP_WAIT_MS_MAX) this.#gaveUpAt = seen;
      idle = moved || isWaiting ? 0 : idle + 1;
    }
  }

  /**
   * Moves the clock, and runs everything that becomes due, in order. Takes milliseconds or a duration like "3d".
   *
   * The pause between attempts is up to a third longer than the `retry` option says: with `initial: "1s"`, advance by 1334 ms to
   * start the next attempt.
   */
  async advance(by: number | string): Promise<void> {
    const ms = typeof by === "number" ? by : parseDuration(by);
    if (ms === undefined || !Number.isFinite(ms))
      throw new RangeError(`Not a duration: "${by}". Write for example "90s", "3d" or "1h30m"`);
    const until = this.clock.now() + ms;
    await this.#whenIdle();
    while (this.clock.step(until)) await this.#whenIdle();
    this.#replays?.requireTold();
  }

  /** Simulates a crash, and starts the engine again from what was durable, with the same or with new code. */
  async restart(services: readonly Servable[] = this.#parts.options.services): Promise<TestEngine> {
    this.#standstill.stop();
    this.#hasCrashed = true;
    this.engine.abandon();
    this.#replays?.stop();
    this.#replays?.requireTold();
    return TestEngine.#start({ ...this.#parts, options: { ...this.#parts.options, services } });
  }

  /** An engine that `restart` has replaced has nothing to close. */
  async close(): Promise<void> {
    if (this.#hasCrashed) return;
    this.#standstill.stop();
    this.#replays?.stop();
    await this.engine.close();
    this.#replays?.requireTold();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function replaysOf({ replay }: { readonly replay?: unknown }): ReplayAlways | undefined {
  if (replay === undefined) return undefined;
  if (replay === "always") return new ReplayAlways();
  throw new TypeError('replay takes "always", or is left out.');
}

function endpointsFor(
  { clock, options }: Parts,
  awaitedSchemas: Set<unknown>,
  replays: ReplayAlways | undefined,
): ReadonlyMap<string, HandlerEndpoint> {
  const { services, log } = options;
  if (replays === undefined)
    return endpointsOf(services, { clock, awaitedSchemas, ...(log === undefined ? {} : { log }) });
  const host = {
    clock,
    awaitedSchemas,
    isWatched: true,
    ...(log === undefined ? {} : { log: replays.apart(log) }),
  };
  return new Map(
    Array.from(endpointsOf(services, host), ([name, endpoint]) => [name, replays.wrap(endpoint)]),
  );
}

/** Returns the result of an invocation that the engine has forgotten, and undefined while the engine has it. */
type KeptResult<Output> = () => Promise<Output> | undefined;

type Results<Output> = Pick<LocalHandle<Output>, "attach" | "output">;

function orKept<Output>(handle: Results<Output>, kept: KeptResult<Output>): Results<Output> {
  return {
    attach: () => kept() ?? handle.attach(),
    output: () => kept()?.then((value) => ({ value })) ?? handle.output(),
  };
}

/** A wait of 0 or less is over at once, although the clock stands still. */
class TestClock extends VirtualClock {
  override after(ms: number, wake: () => void): () => void {
    if (ms > 0) return super.after(ms, wake);
    const immediate = setImmediate(wake);
    return () => clearImmediate(immediate);
  }
}

type Parts = {
  readonly clock: VirtualClock;
  readonly memory: LogMemory;
  readonly store: StoreMemory;
  readonly internals: TestEngineInternals;
  readonly options: TestEngineOptions;
};
