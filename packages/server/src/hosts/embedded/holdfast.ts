/** Runs the engine inside an application's process. `holdfast serve` can open the same data directory later. */

import { existsSync } from "node:fs";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import {
  escapeLine,
  readLimitOption,
  warnOfUnknownOptions,
  type CompatibilityReport,
  type LogSink,
  type Servable,
  type SinceName,
  type Subscriptions,
  type OptionNames,
  type Interceptor,
} from "@holdfast/protocol";
import { dataDirectoryFingerprint, type PackedBackup } from "@holdfast/storage/backup";
import { openDataDirectory, type DataDirectory } from "@holdfast/storage/data-directory";

import {
  createEngineBackup,
  replayCheckUnstartedCall,
  serverProblemMetrics,
  singleUseBackup,
  resumeRestarts,
  serverProblems,
  versionMarkerUsage,
  InvocationUpgrader,
  webhookQueueProblems,
} from "../../admin/index.ts";
import {
  EXIT_SOFTWARE_ERROR,
  keepProcessAlive,
  type MetricsFormat,
  EventLoopLagMeter,
  systemClock,
  formatMetrics,
} from "../../base/index.ts";
import {
  type KafkaIngress,
  type Outbox,
  defaultCallLimits,
  WebhookQueue,
  WebhookQueueWorker,
} from "../../ingress/index.ts";
import {
  createInProcessEndpoints,
  embeddedLogOptions,
  Engine,
  type EngineLimits,
  type EngineSettings,
  identityKeyPath,
  loadIdentityKey,
  readEngineSettings,
  ENGINE_SETTING_NAMES,
  type SettingOverrides,
  warnOfMissingUnits,
  warnOfStoredSchedules,
} from "../../runtime/index.ts";
import { ServerProblemLog } from "../standalone/problem-log.ts";
import { bindEmbeddedConsole, type ConsoleOptions } from "./embedded-console.ts";
import { embeddedSubscriptionsApi, startEmbeddedKafka, type KafkaOptions } from "./embedded-kafka.ts";
import { openOutbox, type OutboxOptions } from "./embedded-outbox.ts";
import { LocalClient } from "./local-client.ts";

export type HoldfastOptions = {
  /** The directory for the log and checkpoints. It is created if needed. Only one process can use it at a time. */
  readonly dir: string;
  /** The definitions to serve, created with the SDK's `service`, `object` and `workflow`. */
  readonly services: readonly Servable[];
  /**
   * The name of this release, such as a Git commit. It must change whenever the code changes. If it is unchanged, the engine
   * skips the replay check of the waiting invocations at startup. By default, every start replays them.
   */
  readonly release?: string | undefined;
  /** Overrides the default timeouts, retries, retention, and size limits of journals and state. */
  readonly settings?: SettingOverrides;
  readonly limits?: Partial<EngineLimits>;
  /** A table in your database whose rows start invocations. See docs/guides/outbox.md. */
  readonly outbox?: OutboxOptions;
  /** The Kafka clusters that `subscriptions` can read from. See docs/guides/kafka.md. */
  readonly kafka?: KafkaOptions;
  /** How long `close` waits for running steps, as a duration such as "30s" or a number of milliseconds. Default: "10s". */
  readonly drainTimeout?: string | number;
  /**
   * Called when the engine fails because a disk sync failed or an invariant was violated. A failed engine acknowledges no
   * further requests. Default: print the reason and exit with status 70, so that a supervisor restarts the process.
   */
  readonly onFailed?: (reason: Error) => void;
  /** Receives the handlers' log entries, and messages about failed attempts. Default: the global `console`. */
  readonly log?: LogSink;
  /** Code that runs around every attempt and step, outermost first. */
  readonly interceptors?: readonly Interceptor[] | undefined;
  /** Serves the console and the admin API, e.g. `{ port: 9070 }`. Default: no port is opened. */
  readonly console?: ConsoleOptions;
  /** Receives the engine's warnings. Default: `console.warn`. */
  readonly onWarning?: (message: string) => void;
};

const OPTIONS: OptionNames<HoldfastOptions> = {
  dir: true,
  services: true,
  release: true,
  settings: ENGINE_SETTING_NAMES.settings,
  limits: ENGINE_SETTING_NAMES.limits,
  outbox: { url: true, table: true, interval: true, retention: true, largeIntegers: true },
  kafka: { clusters: true },
  drainTimeout: true,
  onFailed: true,
  log: true,
  interceptors: true,
  console: true,
  onWarning: true,
};

const DRAIN_MS = 10_000;

type Parts = {
  readonly dir: string;
  /** All open resources. They are closed in reverse order. */
  readonly running: AsyncDisposableStack;
  readonly processMeter: EventLoopLagMeter;
  readonly outbox: Outbox | undefined;
  readonly kafka: KafkaIngress;
  readonly versions: InvocationUpgrader;
  readonly consoleUrl: string | undefined;
  readonly onWarning: (message: string) => void;
};

export class Holdfast extends LocalClient {
  /** The underlying engine, for programs that serve its ingress and admin API themselves. */
  readonly engine: Engine;
  /** The URL of the console and the admin API. Undefined unless the `console` option is set. */
  readonly consoleUrl: string | undefined;
  /** The Kafka subscriptions. They are durable, and resume when the engine is opened again. */
  readonly subscriptions: Subscriptions;
  readonly #parts: Parts;
  #closed: Promise<void> | undefined;

  private constructor(engine: Engine, parts: Parts) {
    super(engine, parts.onWarning);
    this.engine = engine;
    this.consoleUrl = parts.consoleUrl;
    this.subscriptions = embeddedSubscriptionsApi(parts.kafka);
    this.#parts = parts;
  }

  /**
   * Opens the data directory, and recovers and resumes its invocations. The process stays alive until you call `close`,
   * because work may become due at any time. Rejects if another process has the directory open, if the directory is damaged,
   * or if a newer version wrote it.
   *
   * @example
   * const engine = await Holdfast.open({ dir: "./data", services: [greeter] });
   * console.log(await engine.call(greeter.greet, "Ada"));
   */
  static async open(options: HoldfastOptions): Promise<Holdfast> {
    if (typeof options.dir !== "string")
      throw new TypeError('dir must be the path of the data directory, e.g. "./data".');
    await using opened = new AsyncDisposableStack();
    opened.defer(keepProcessAlive());
    const onWarning =
      options.onWarning ?? ((message: string) => console.warn(`holdfast: ${escapeLine(message)}`));
    warnOfUnknownOptions(options, OPTIONS, "Holdfast.open", onWarning);
    warnOfMissingUnits(options, "Holdfast.open", onWarning);
    // Validate first, so that an invalid setting leaves the directory untouched.
    const validated = {
      ...readEngineSettings({ settings: options.settings, limits: options.limits }),
      drainMs: readLimitOption(options.drainTimeout, "drainTimeout", "ms", 0) ?? DRAIN_MS,
    };
    const directory = await openDataDirectory(options.dir, { onWarning });
    opened.defer(() => directory.close());
    const own =
      options.console === undefined
        ? undefined
        : await bindEmbeddedConsole(options.console, { dir: options.dir, onWarning }, opened);
    const processMeter = opened.adopt(new EventLoopLagMeter(), (part) => part.close());
    const engine = await Holdfast.#openEngine(options, validated, directory, onWarning);
    opened.defer(async () => {
      await engine.close();
      directory.recordShutdown(engine.health());
    });
    resumeRestarts(engine, (error) => onWarning(`A restart could not be resumed: ${String(error)}`));
    const versions = new InvocationUpgrader(engine, {
      listedBy: "engine.unserved()",
      onInternalError: (error) =>
        onWarning(`In-flight invocations could not be checked for compatibility: ${String(error)}`),
      // Warn here only if there is no console. The console's server already reports every problem.
      ...(own === undefined ? { onProblem: ({ message }) => onWarning(message) } : {}),
    });
    opened.defer(() => versions.close());
    opened.use(warnOfStoredSchedules(engine, onWarning));
    // Warn here only if there is no console. The console's server already reports every problem.
    const outbox = await openOutbox(engine, options.outbox, own === undefined ? onWarning : () => {});
    opened.defer(() => outbox?.close());
    const reporting = { onWarning, hasConsole: own !== undefined };
    const kafka = await startEmbeddedKafka(engine, options.kafka, reporting, opened);
    const webhookQueue = openWebhookQueue(engine, reporting, opened);
    const served = { store: directory.store, processMeter, outbox, kafka, versions, webhookQueue };
    await own?.serve(engine, served, opened);
    return new Holdfast(engine, {
      dir: options.dir,
      running: opened.move(),
      processMeter,
      outbox,
      kafka,
      versions,
      consoleUrl: own?.url,
      onWarning,
    });
  }

  static #openEngine(
    options: HoldfastOptions,
    validated: EngineSettings & { readonly drainMs: number },
    directory: DataDirectory,
    onWarning: (message: string) => void,
  ): Promise<Engine> {
    const keyPath = identityKeyPath(options.dir);
    const { log, release, interceptors } = options;
    const openedAt = systemClock.now();
    return Engine.open({
      clock: systemClock,
      usesBodyThreads: true,
      log: directory.log,
      store: directory.store,
      endpoints: createInProcessEndpoints(options.services, { release, interceptors, ...(log && { log }) }),
      release,
      failures: embeddedLogOptions(options.log),
      checkStart: replayCheckUnstartedCall,
      hadOtherCode: (url, createdAt) => url.startsWith(IN_PROCESS_SCHEME) && createdAt < openedAt,
      wasCrash: directory.wasCrash,
      hasOutbox: options.outbox !== undefined,
      // A server that used this directory earlier may have registered endpoints that only accept requests signed with its
      // key. The key is only found if it is in the directory. If the server kept it elsewhere (`identity.keyFile`), those
      // endpoints reject this engine's requests.
      ...(existsSync(keyPath) ? { identity: loadIdentityKey(keyPath) } : {}),
      ...validated,
      onFailed: options.onFailed ?? exitWith,
      onWarning,
    });
  }

  /**
   * Returns the engine's metrics in the Prometheus text format, or in the newer OpenMetrics format if you pass
   * `openmetrics`. See docs/reference/metrics.md for the list of metrics.
   *
   * @example
   * response.setHeader("content-type", "text/plain").end(await engine.metrics());
   */
  async metrics(format: MetricsFormat = "prometheus"): Promise<string> {
    const { processMeter, outbox, kafka, versions } = this.#parts;
    const problems = serverProblemMetrics([
      ...serverProblems(this.engine),
      ...versions.problems(),
      ...(outbox?.problems() ?? []),
      ...kafka.problems(),
    ]);
    const around = [
      ...problems,
      ...versions.measure(),
      ...processMeter.measure(),
      ...(outbox?.measure() ?? []),
      ...kafka.measure(),
    ];
    return formatMetrics([...(await this.engine.measure()), ...around], format);
  }

  /**
   * Returns the in-flight invocations that are incompatible with this program's code, in groups. Each group includes a
   * suggested code change. These invocations are waiting with their journals unchanged. They resume when you open the
   * directory with compatible code.
   */
  unserved(): Promise<CompatibilityReport> {
    return this.#parts.versions.unserved();
  }

  /**
   * Returns the `ctx.since` names that in-flight invocations have reached, and the invocations that still need each name. To
   * find those invocations, this method replays their journals.
   */
  sinceNames(): Promise<readonly SinceName[]> {
    return versionMarkerUsage(this.engine);
  }

  /**
   * Writes a checkpoint now. The engine also writes checkpoints automatically. A recent checkpoint speeds up the next
   * `backup` call and the next start.
   */
  checkpoint(): Promise<void> {
    return this.engine.checkpoint();
  }

  /**
   * Returns a backup of everything that was acknowledged before this call. Dispose of it before you request the next one.
   * `rateMax` limits the bytes that are read per second. Default: no limit.
   *
   * @example
   * await using backup = await engine.backup();
   * await writeBackupFile("monday.tar", backup);
   */
  async backup(options: { readonly rateMax?: number } = {}): Promise<PackedBackup> {
    warnOfUnknownOptions(options, { rateMax: true }, "backup", this.#parts.onWarning);
    const rateMax = options.rateMax ?? Number.POSITIVE_INFINITY;
    if (!(rateMax > 0)) throw new TypeError("rateMax must be a positive number of bytes per second.");
    const { dir } = this.#parts;
    const installation = dataDirectoryFingerprint(dir);
    return singleUseBackup(
      await createEngineBackup(this.engine, { keyPath: identityKeyPath(dir), rateMax, installation }),
    );
  }

  /**
   * Stops starting new steps, waits up to `drainTimeout` for running steps to finish, and releases the directory. Promises
   * that are still waiting for a result never settle. A second call waits for the first one.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.localStreams.stop();
    await this.#parts.running.disposeAsync();
    if (this.waiting > 0)
      this.#parts.onWarning(
        `The engine closed with ${this.waiting} awaited ${this.waiting === 1 ? "result" : "results"} still pending, which will never arrive. Check for a missing \`await\`: ` +
          "in a block with `await using`, write `return await`. The invocations resume when the directory is opened again",
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/**
 * Exits the process after an engine failure. The in-memory state may be wrong, and the next start recovers from durable
 * data.
 */
function exitWith(reason: Error): void {
  console.error(`holdfast: stopped: ${escapeLine(reason.message)}`);
  process.exit(EXIT_SOFTWARE_ERROR);
}

/**
 * An embedded engine has no ingress, but it processes the webhook deliveries that a server has queued in its directory, until
 * `opened` is disposed. A console reports problems itself.
 */
function openWebhookQueue(
  engine: Engine,
  { onWarning, hasConsole }: { readonly onWarning: (message: string) => void; readonly hasConsole: boolean },
  opened: AsyncDisposableStack,
): WebhookQueue {
  const queue = new WebhookQueue(engine);
  if (queue.select().length + queue.unreadable.length === 0) return queue;
  const onInternalError = (error: unknown): void =>
    onWarning(`A queued webhook could not be processed: ${String(error)}`);
  opened.use(
    new WebhookQueueWorker(engine, queue, { jsonDepthMax: defaultCallLimits.jsonDepthMax, onInternalError }),
  );
  if (hasConsole) return queue;
  const log = new ServerProblemLog(
    () => webhookQueueProblems(queue, engine.now()),
    ({ message }, lastedMs) => onWarning(lastedMs === undefined ? message : `Resolved: ${message}`),
  );
  opened.defer(() => log.close());
  return queue;
}
