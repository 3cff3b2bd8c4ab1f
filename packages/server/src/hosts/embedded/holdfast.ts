/** Runs the engine inside an application's process. `holdfast serve` can open the same data directory later. */

import { existsSync } from "node:fs";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import {
  escapeLine,
  HoldfastError,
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

import { createEngineBackup, replayCheckUnstartedCall, singleUseBackup } from "../../admin/index.ts";
import {
  EXIT_SOFTWARE_ERROR,
  keepProcessAlive,
  type MetricsFormat,
  EventLoopLagMeter,
  systemClock,
  formatMetrics,
} from "../../base/index.ts";
import {
  createInProcessEndpoints,
  embeddedLogOptions,
  type Engine,
  type EngineLimits,
  identityKeyPath,
  loadIdentityKey,
  PASSIVE_REASON,
  readEngineSettings,
  ENGINE_SETTING_NAMES,
  type SettingOverrides,
  warnOfMissingUnits,
} from "../../runtime/index.ts";
import type { ClusterOptions, EmbeddedCluster } from "./cluster-api.ts";
import { EmbeddedReplica } from "./cluster/embedded-replica.ts";
import { definitionWarnings } from "./definition-warnings.ts";
import { bindEmbeddedConsole, type ConsoleOptions } from "./embedded-console.ts";
import { type EmbeddedHost, type EmbeddedHostSetup, openSingleHost } from "./embedded-host.ts";
import type { KafkaOptions } from "./embedded-kafka.ts";
import type { OutboxOptions } from "./embedded-outbox.ts";
import { LocalClient } from "./local-client.ts";

export type HoldfastOptions<Services = readonly Servable[]> = {
  /** The directory for the log and checkpoints. It is created if needed. Only one process can use it at a time. */
  readonly dir: string;
  /**
   * The definitions to serve, created with the SDK's `service`, `object` and `workflow`. With `cluster`, this can be a function,
   * which is called each time `onLeader` has resolved.
   */
  readonly services: Services;
  /** Runs this engine as one of several replicas with a shared log. `dir` is then a cache. See docs/guides/replicas.md. */
  readonly cluster?: ClusterOptions | undefined;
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
   * Called when the engine fails because a disk sync failed, an invariant was violated or a shared log is damaged. A failed
   * engine acknowledges no further requests. Default: print the reason and exit with status 70, so that a supervisor restarts
   * the process. If a replica fails during `close`, the default is to log a warning.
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
  cluster: {
    log: true,
    password: true,
    name: true,
    host: true,
    port: true,
    takeOverAfter: true,
    requestTimeout: true,
    checkpointEntries: true,
    finishUpgradeAfter: true,
    checkpoints: true,
    address: true,
    onLeader: true,
    onLeadershipLost: true,
    keepTermDuringOutage: true,
    ephemeralDir: true,
    whyUnfit: true,
  },
  release: true,
  settings: ENGINE_SETTING_NAMES.settings,
  limits: ENGINE_SETTING_NAMES.limits,
  outbox: { url: true, password: true, table: true, interval: true, retention: true, largeIntegers: true },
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
  readonly host: EmbeddedHost;
  readonly onWarning: (message: string) => void;
};

export class Holdfast extends LocalClient {
  /** This replica's view of the cluster. Undefined unless the `cluster` option is set. */
  readonly cluster: EmbeddedCluster | undefined;
  /** The URL of the console and the admin API. Undefined unless the `console` option is set. */
  readonly consoleUrl: string | undefined;
  /** The Kafka subscriptions. They are durable, and resume when the engine is opened again. */
  readonly subscriptions: Subscriptions;
  readonly #parts: Parts;
  #closed: Promise<void> | undefined;

  private constructor(parts: Parts) {
    const { backend, cluster } = parts.host;
    super(backend, parts.onWarning);
    this.cluster = cluster;
    this.consoleUrl = parts.host.consoleUrl;
    this.subscriptions = {
      list: async (...args) => backend.run("readSubscriptions", "list", args),
      get: async (...args) => backend.run("readSubscriptions", "get", args),
      create: async (...args) => backend.run("changeSubscriptions", "create", args),
      update: async (...args) => backend.run("changeSubscriptions", "update", args),
      delete: async (...args) => backend.run("changeSubscriptions", "delete", args),
    } as Subscriptions;
    this.#parts = parts;
  }

  /** The underlying engine, for programs that serve its ingress and admin API themselves. Throws `not-leader` on a follower. */
  get engine(): Engine {
    const { leading } = this.#parts.host;
    if (leading === undefined) throw new HoldfastError("not-leader");
    return leading.engine;
  }

  /**
   * True if the data was restored with a restore window, and has not been activated. The engine then serves reads, rejects changes
   * with the error `passive`, and runs no handlers. A follower reports this as far as it has read the log.
   */
  get isPassive(): boolean {
    return this.#parts.host.engine.isPassive;
  }

  /**
   * Activates passive data: registers this program's services, and resumes all work. Call it only when the original has stopped
   * permanently, never at every start. Does nothing if the data is active. Any replica can call it.
   */
  async activate(): Promise<void> {
    await this.#parts.host.backend.run("activate");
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
  static async open(
    options: HoldfastOptions<readonly Servable[] | (() => readonly Servable[])>,
  ): Promise<Holdfast> {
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
    const { dir, cluster, log, release, interceptors } = options;
    const keyPath = identityKeyPath(dir);
    const processMeter = opened.adopt(new EventLoopLagMeter(), (part) => part.close());
    const setup: EmbeddedHostSetup = {
      options,
      processMeter,
      onWarning,
      drainMs: validated.drainMs,
      onFailed: options.onFailed ?? exitWith,
      bindConsole: async () =>
        options.console === undefined
          ? undefined
          : bindEmbeddedConsole(options.console, { dir, onWarning }, opened),
      createEndpoints: (services) =>
        createInProcessEndpoints(services, { release, interceptors, ...(log && { log }) }),
      engineOptions: (startedAt) => ({
        clock: systemClock,
        usesBodyThreads: true,
        release,
        failures: embeddedLogOptions(log),
        checkStart: replayCheckUnstartedCall,
        beforeRegistration: async (...registration) => {
          for (const warning of await definitionWarnings(...registration)) onWarning(warning);
        },
        hadOtherCode: (url, createdAt) => url.startsWith(IN_PROCESS_SCHEME) && createdAt < startedAt(),
        hasOutbox: options.outbox !== undefined,
        // A server that used this directory earlier may have registered endpoints that only accept requests signed with its
        // key. The key is only found if it is in the directory. If the server kept it elsewhere (`identity.keyFile`), those
        // endpoints reject this engine's requests.
        ...(existsSync(keyPath) ? { identity: loadIdentityKey(keyPath) } : {}),
        ...validated,
        onWarning,
      }),
    };
    const host =
      cluster === undefined
        ? await openSingleHost(setup, opened)
        : await EmbeddedReplica.open(cluster, setup, opened);
    // A console logs this as a problem, but only on the leader.
    if (host.engine.isPassive && (options.console === undefined || cluster !== undefined))
      onWarning(`The engine runs nothing, because ${PASSIVE_REASON}`);
    return new Holdfast({ dir, running: opened.move(), processMeter, host, onWarning });
  }

  /**
   * Returns the engine's metrics in the Prometheus text format, or in the newer OpenMetrics format if you pass
   * `openmetrics`. See docs/reference/metrics.md for the list of metrics.
   *
   * @example
   * response.setHeader("content-type", "text/plain").end(await engine.metrics());
   */
  async metrics(format: MetricsFormat = "prometheus"): Promise<string> {
    const { host, processMeter } = this.#parts;
    const samples = (await host.leading?.measure()) ?? [];
    return formatMetrics([...samples, ...processMeter.measure(), ...(host.measure?.() ?? [])], format);
  }

  /**
   * Returns the in-flight invocations that are incompatible with this program's code, in groups. Each group includes a
   * suggested code change. These invocations are waiting with their journals unchanged. They resume when you open the
   * directory with compatible code.
   */
  async unserved(): Promise<CompatibilityReport> {
    return this.#parts.host.backend.run("unserved");
  }

  /**
   * Returns the `ctx.since` names that in-flight invocations have reached, and the invocations that still need each name. To
   * find those invocations, this method replays their journals.
   */
  async sinceNames(): Promise<readonly SinceName[]> {
    return this.#parts.host.backend.run("sinceNames");
  }

  /**
   * Writes a checkpoint now. The engine also writes checkpoints automatically. A recent checkpoint speeds up the next
   * `backup` call and the next start.
   */
  async checkpoint(): Promise<void> {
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
    const { dir, host } = this.#parts;
    const installation = host.fencingId ?? dataDirectoryFingerprint(dir);
    return singleUseBackup(
      await createEngineBackup(this.engine, { keyPath: identityKeyPath(dir), rateMax, installation }),
    );
  }

  /**
   * Stops starting new steps, waits up to `drainTimeout` for running steps to finish, and releases the directory. Promises
   * that are still waiting for a result never settle, except on a replica, where they reject with `outcome-unknown`. A second
   * call waits for the first one. A leader with followers keeps serving during most of the wait.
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
