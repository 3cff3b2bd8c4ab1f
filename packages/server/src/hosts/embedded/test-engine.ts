/**
 * The real engine for application tests, with an in-memory log and a clock that the test controls. A three-day wait takes no
 * real time.
 */

// Imported explicitly, because tests replace the globals with fakes.
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";

import {
  parseDuration,
  escapeLine,
  formatInvalidValue,
  parseNumberOption,
  warnOfUnknownOptions,
  wrapBuiltinExports,
  type AnyHandlerRef,
  type HandlerArgsOf,
  type FlowControl,
  type QueueOptions,
  type HandlerEndpoint,
  type LogSink,
  type HandlerOutputOf,
  type Servable,
  type OptionNames,
  type Interceptor,
} from "@holdfast/protocol";
import { type PartitionLog, MemoryLogData, MemoryLog, MemoryStore, MemoryStoreData } from "@holdfast/storage";

import { resumeRestarts } from "../../admin/index.ts";
import {
  EPOCH_MS_MAX,
  TEST_RETENTION_INTERVAL_MS,
  TEST_START_TIME,
  TestClock,
  type VirtualClock,
} from "../../base/index.ts";
import {
  type CheckpointThresholds,
  createInProcessEndpoints,
  lintDeclaredSchedules,
  embeddedLogOptions,
  Engine,
  type EngineLimits,
  readEngineSettings,
  ENGINE_SETTING_NAMES,
  type SettingOverrides,
  warnOfMissingUnits,
} from "../../runtime/index.ts";
import { AlwaysReplayTestMode } from "./always-replay-test-mode.ts";
import { LocalClient, type LocalHandle, type LocalSendOptions, type LocalWorkflow } from "./local-client.ts";
import { TestStallWarning } from "./test-stall-warning.ts";

// Keep the real timers. `syncBuiltinESMExports` would copy a test's fakes to a named import.
const { setImmediate } = timers;

// This must happen at import time, before a test mocks any built-in module.
wrapBuiltinExports();

/** The engine counts as idle after this many event-loop ticks without work. */
const IDLE_TICKS = 3;
/**
 * How long to wait for a step that does real work, in real milliseconds. The wait is bounded, because the step may be
 * waiting for the test.
 */
const STEP_WAIT_MS_MAX = 100;

export type TestEngineOptions = {
  readonly services: readonly Servable[];
  /** The initial time of the virtual clock, in epoch milliseconds. Default: 2030-01-01. */
  readonly startTime?: number;
  /** Overrides the default timeouts, retries, retention, and size limits of journals and state. */
  readonly settings?: SettingOverrides;
  readonly limits?: Partial<EngineLimits>;
  /** The thresholds at which checkpoints are taken. */
  readonly checkpoints?: Partial<CheckpointThresholds>;
  /** Receives the handlers' log entries, and messages about failed attempts. Default: the global `console`. */
  readonly log?: LogSink;
  /** Code that runs around every attempt and step, outermost first. */
  readonly interceptors?: readonly Interceptor[] | undefined;
  /**
   * With "always", each handler is replayed from the start after every step, sleep and call, as it would be after a crash.
   * If a handler reads the clock or a random number outside of a step, or if two replays differ, the call that the test is
   * awaiting throws a `ReplayError` that identifies the location.
   */
  readonly replay?: "always";
  /**
   * With "fail", `call`, `attach` and `stream` throw an `InvocationPausedError` with the cause if the engine is idle, and they may be
   * waiting for a paused invocation. Default: "wait", which waits until the test resumes the invocation.
   */
  readonly whenPaused?: "wait" | "fail";
  /** Set to false to turn off the development warnings of all handlers. */
  readonly warnings?: boolean;
};

const OPTIONS: OptionNames<TestEngineOptions> = {
  ...ENGINE_SETTING_NAMES,
  services: true,
  startTime: true,
  log: true,
  interceptors: true,
  replay: true,
  whenPaused: true,
  warnings: true,
};

/**
 * Starts a test engine. Close it at the end of the test, or write `await using engine = await createTestEngine(…)`.
 *
 * `services` must include every service that the handlers call. A call to a missing service is logged and retried.
 *
 * The engine's clock only moves when you call `advance`. Handlers see that clock in `ctx.date`. Retry delays include jitter,
 * so after a failed attempt, advance by a third more than the `retry` option specifies. If a test awaits a result that
 * requires the clock to advance, the engine logs a warning.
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

/** Prints a warning about an option, a schedule or a limit rule. Warnings from the engine itself are not printed, but fail the test. */
function printWarning(message: string): void {
  console.warn(`holdfast: ${escapeLine(message)}`);
}

export type TestEngineInternals = {
  /** Opens the log at each start. */
  readonly openLog?: (memory: MemoryLogData) => Promise<PartitionLog>;
  /** Endpoints to use instead of the one built from `services`. More can be added while the engine runs. */
  readonly endpoints?: ReadonlyMap<string, HandlerEndpoint>;
  /** Generates the random part of invocation IDs, so that a seeded test is reproducible. */
  readonly fillRandom?: (bytes: Uint8Array) => void;
};

export class TestEngine extends LocalClient {
  readonly engine: Engine;
  readonly clock: VirtualClock;
  readonly #parts: Parts;
  readonly #stallWarning: TestStallWarning;
  readonly #replays: AlwaysReplayTestMode | undefined;
  readonly #awaitedSchemas: ReadonlySet<unknown>;
  /**
   * The value of `progress` when this engine last stopped waiting for running steps. Those steps are assumed to be waiting
   * for the test.
   */
  #gaveUpAt = -1;
  #hasCrashed = false;

  private constructor(
    engine: Engine,
    parts: Parts,
    awaitedSchemas: ReadonlySet<unknown>,
    replays: AlwaysReplayTestMode | undefined,
  ) {
    super(engine, printWarning);
    this.#replays = replays;
    this.#awaitedSchemas = awaitedSchemas;
    this.engine = engine;
    this.clock = parts.clock;
    this.#parts = parts;
    this.#stallWarning = new TestStallWarning(
      engine,
      parts.clock,
      embeddedLogOptions(parts.options.log).log,
      parts.options.whenPaused === "fail",
    );
    if (parts.options.whenPaused === "fail")
      this.localStreams.guardWait = async (wait) => {
        using watch = this.#stallWarning.watch();
        await watch.guard(wait);
      };
  }

  /** Starts a test engine. `internals` is only for Holdfast's own tests. */
  static async open(options: TestEngineOptions, internals: TestEngineInternals = {}): Promise<TestEngine> {
    warnOfUnknownOptions(options, OPTIONS, "createTestEngine", printWarning);
    warnOfMissingUnits(options, "createTestEngine", printWarning);
    if (![undefined, "wait", "fail"].includes(options.whenPaused))
      throw new TypeError(
        `whenPaused must be "wait" or "fail", but is ${formatInvalidValue(options.whenPaused)}.`,
      );
    const start: unknown = options.startTime ?? TEST_START_TIME;
    const startTime = parseNumberOption(
      { unit: "count", min: 0, max: EPOCH_MS_MAX },
      start instanceof Date ? start.getTime() : start,
    );
    if (startTime === undefined)
      throw new TypeError(
        `startTime must be a number of milliseconds since the Unix epoch, but is ${formatInvalidValue(start)}.`,
      );
    const clock = new TestClock(Math.ceil(startTime));
    return TestEngine.#start({
      clock,
      memory: new MemoryLogData(),
      store: new MemoryStoreData(),
      options,
      internals,
    });
  }

  static async #start(parts: Parts): Promise<TestEngine> {
    const { log } = parts.options;
    const { openLog, endpoints, fillRandom } = parts.internals;
    const awaitedSchemas = new Set<unknown>();
    const settings = readEngineSettings(parts.options);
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
      ...(fillRandom && { outside: { fillRandom } }),
      failures: embeddedLogOptions(log),
      retentionIntervalMs: TEST_RETENTION_INTERVAL_MS,
      ...settings,
      // Tests rely on a replay after each long sleep, regardless of the journal's length.
      limits: {
        ...settings.limits,
        ...(parts.options.limits?.heldJournalBytes === undefined && { heldJournalBytes: 0 }),
      },
      onFailed: (reason) => {
        throw reason;
      },
      onOptionWarning: printWarning,
      onWarning: (message) => {
        throw new Error(message);
      },
    });
    untilOpen.move();
    resumeRestarts(engine, (error) => {
      throw error;
    });
    for (const { manifest } of served.values())
      lintDeclaredSchedules(manifest.services).forEach(printWarning);
    return new TestEngine(engine, parts, awaitedSchemas, replays);
  }

  /**
   * Starts an invocation without waiting for its result. The handle keeps the result even if you advance the clock past the
   * retention period.
   */
  override async send<Ref extends AnyHandlerRef>(
    ref: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: LocalSendOptions]
  ): Promise<LocalHandle<HandlerOutputOf<Ref>>> {
    const handle = await super.send(ref, ...(args as unknown as HandlerArgsOf<Ref>));
    const retained = this.#keepResult<HandlerOutputOf<Ref>>(handle.invocationId);
    return { ...handle, ...orRetained(handle, retained) };
  }

  /**
   * Returns a handle to one run of a workflow. After `submit`, the handle keeps the result even if you advance the clock
   * past the retention period.
   */
  override workflow<Ref extends AnyHandlerRef>(
    workflow: Ref,
    key: string,
    flow?: FlowControl & QueueOptions,
  ): LocalWorkflow<Ref> {
    const run = super.workflow(workflow, key, flow);
    let retained: RetainedResult<HandlerOutputOf<Ref>> | undefined;
    return {
      ...run,
      ...orRetained(run, () => retained?.()),
      submit: async (...args) => {
        const submitted = await run.submit(...args);
        retained = this.#keepResult(submitted.invocationId);
        return submitted;
      },
    };
  }

  #keepResult<Output>(id: string): RetainedResult<Output> {
    const result = super.handle<Output>(id).attach();
    result.catch(() => {}); // The test sees the failure when it asks for the result.
    return () => (this.engine.tables.invocations.get(id) === undefined ? result : undefined);
  }

  override handle<Output = unknown>(invocationId: string): LocalHandle<Output> {
    const handle = super.handle<Output>(invocationId);
    return {
      ...handle,
      attach: async (...args) => {
        using watch = this.#stallWarning.watch(invocationId);
        const result = watch.guard(handle.attach(...args));
        return await (this.#replays?.guard(result) ?? result);
      },
    };
  }

  /**
   * Runs everything that is due, without advancing the clock. If a step or a schema is waiting for something outside the
   * engine, this waits at most 100 ms of real time.
   */
  async settle(): Promise<void> {
    await this.#whenIdle();
    while (this.clock.step(this.clock.elapsed())) await this.#whenIdle();
    this.#replays?.requireReported();
  }

  async #whenIdle(): Promise<void> {
    let idle = 0;
    let seen = this.engine.progress;
    let busySince = performance.now();
    while (idle < IDLE_TICKS) {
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
   * Advances the clock, and runs everything that becomes due, in order. Accepts milliseconds or a duration such as "3d".
   *
   * The delay between attempts is up to a third longer than the `retry` option specifies. For example, with `initial: "1s"`,
   * advance by 1334 ms to start the next attempt.
   */
  async advance(by: number | string): Promise<void> {
    const ms = typeof by === "number" ? by : parseDuration(String(by));
    if (ms === undefined || !Number.isFinite(ms))
      throw new RangeError(`Invalid duration "${by}". Use a value such as "90s", "3d" or "1h30m"`);
    // The log stores only whole milliseconds.
    const until = Math.ceil(this.clock.now() + ms);
    await this.#whenIdle();
    while (this.clock.step(until)) await this.#whenIdle();
    this.#replays?.requireReported();
  }

  /**
   * Simulates a crash, and returns a new engine that has recovered from the durable state. Pass `services` to restart with
   * new code. Open stream readers resume on the new engine.
   */
  async restart(services: readonly Servable[] = this.#parts.options.services): Promise<TestEngine> {
    this.#stallWarning.stop();
    this.#hasCrashed = true;
    this.engine.abandon();
    this.#replays?.stop();
    const restarted = this.#recover(services);
    this.localStreams.stop(restarted.then(({ localStreams }) => localStreams).catch(() => undefined));
    return await restarted;
  }

  async #recover(services: readonly Servable[]): Promise<TestEngine> {
    this.#replays?.requireReported();
    return await TestEngine.#start({ ...this.#parts, options: { ...this.#parts.options, services } });
  }

  /** Closes the engine. Does nothing if `restart` has replaced it. */
  async close(): Promise<void> {
    if (this.#hasCrashed) return;
    this.localStreams.stop();
    this.#stallWarning.stop();
    this.#replays?.stop();
    await this.engine.close();
    this.#replays?.requireReported();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function replaysOf({ replay }: { readonly replay?: unknown }): AlwaysReplayTestMode | undefined {
  if (replay === undefined) return undefined;
  if (replay === "always") return new AlwaysReplayTestMode();
  throw new TypeError('replay must be "always" or omitted.');
}

function endpointsFor(
  { clock, options }: Parts,
  awaitedSchemas: Set<unknown>,
  replays: AlwaysReplayTestMode | undefined,
): ReadonlyMap<string, HandlerEndpoint> {
  const { services, log, interceptors, warnings } = options;
  const host = {
    clock,
    awaitedSchemas,
    interceptors,
    warnings,
    ...(log === undefined ? {} : { log: replays?.apart(log) ?? log }),
  };
  if (replays === undefined) return createInProcessEndpoints(services, host);
  const endpoints = createInProcessEndpoints(services, { ...host, isWatched: true });
  return new Map(Array.from(endpoints, ([name, endpoint]) => [name, replays.wrap(endpoint)]));
}

/** Returns the result of an invocation that the engine has purged, or undefined while the engine still has the invocation. */
type RetainedResult<Output> = () => Promise<Output> | undefined;

type Results<Output> = Pick<LocalHandle<Output>, "attach" | "output">;

function orRetained<Output>(handle: Results<Output>, retained: RetainedResult<Output>): Results<Output> {
  return {
    attach: (...args) => retained() ?? handle.attach(...args),
    output: () => retained()?.then((value) => ({ value })) ?? handle.output(),
  };
}

type Parts = {
  readonly clock: VirtualClock;
  readonly memory: MemoryLogData;
  readonly store: MemoryStoreData;
  readonly internals: TestEngineInternals;
  readonly options: TestEngineOptions;
};
