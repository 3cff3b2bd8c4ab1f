/** Runs the engine inside a user's program, on a directory that `holdfast serve` can also open later. */

import { existsSync } from "node:fs";

import { defaultFoldSettings, type FoldSettings } from "@holdfast/engine";
import { parseDuration, shownLine, type LogSink, type Servable } from "@holdfast/protocol";
import { openDataDirectory, type DataDirectory } from "@holdfast/storage/data-directory";

import { measureProblems, problemsOf } from "../admin/problems.ts";
import { systemClock } from "../base/clock.ts";
import { Engine, type EngineLimits } from "../engine/engine.ts";
import { identityKey, identityKeyPath } from "../invoker/identity-key.ts";
import { writeMetrics, type MetricsFormat } from "../metrics/metrics-text.ts";
import { ProcessMeter } from "../metrics/process-meter.ts";
import { embeddedFailures, endpointsOf } from "./endpoints.ts";
import { LocalClient } from "./local-client.ts";

export type HoldfastOptions = {
  /** Directory for log and checkpoints. Created if needed. Only one process can use it at a time. */
  readonly dir: string;
  /** Definitions created with `service`, `object` and `workflow` of the SDK. */
  readonly services: readonly Servable[];
  /** Overrides of the defaults for timeouts, retries, retention, and the size of journals and state. */
  readonly settings?: Partial<FoldSettings>;
  readonly limits?: Partial<EngineLimits>;
  /** How long `close` waits for running steps, e.g. "30s". A number is milliseconds. Default "10s". */
  readonly drainTimeout?: string | number;
  /**
   * Called when the engine has failed, because a disk sync failed or an invariant was violated. It acknowledges nothing more.
   * Default: print the reason and exit with status 70, so that a supervisor restarts the process.
   */
  readonly onFailed?: (reason: Error) => void;
  /** Receives the log of handlers, and messages about failed attempts. Default: the console. */
  readonly log?: LogSink;
  /** Receives warnings of the engine. Default: console.warn. */
  readonly onWarning?: (message: string) => void;
};

/** Exit status after a failure of the engine. */
export const EXIT_SOFTWARE_ERROR = 70;
/** Longest interval that Node's timers can count. */
const INTERVAL_MS_MAX = 2 ** 31 - 1;

export class Holdfast extends LocalClient {
  /** The engine itself, for programs that serve its ingress and admin API. */
  readonly engine: Engine;
  readonly #directory: DataDirectory;
  readonly #letProcessEnd: () => void;
  readonly #onWarning: (message: string) => void;
  readonly #process = new ProcessMeter();
  #closed: Promise<void> | undefined;

  private constructor(
    engine: Engine,
    directory: DataDirectory,
    letProcessEnd: () => void,
    onWarning: (message: string) => void,
  ) {
    super(engine);
    this.engine = engine;
    this.#directory = directory;
    this.#letProcessEnd = letProcessEnd;
    this.#onWarning = onWarning;
  }

  /**
   * Opens the directory, recovers its invocations and continues them. The process stays alive until `close`, because work may become
   * due at any time. Fails if another process has the directory open, if it is damaged, or if a newer version wrote it.
   *
   * @example
   * const engine = await Holdfast.open({ dir: "./data", services: [greeter] });
   * console.log(await engine.call(greeter.greet, "Ada"));
   */
  static async open(options: HoldfastOptions): Promise<Holdfast> {
    if (typeof options.dir !== "string")
      throw new TypeError('dir takes the path of the data directory, e.g. "./data".');
    await using opened = new AsyncDisposableStack();
    const letProcessEnd = keepProcessAlive();
    opened.defer(letProcessEnd);
    const onWarning =
      options.onWarning ?? ((message: string) => console.warn(`holdfast: ${shownLine(message)}`));
    const directory = await openDataDirectory(options.dir, { onWarning });
    opened.defer(() => directory.close());
    const engine = await Holdfast.#openEngine(options, directory, onWarning);
    opened.move();
    return new Holdfast(engine, directory, letProcessEnd, onWarning);
  }

  static #openEngine(
    options: HoldfastOptions,
    directory: DataDirectory,
    onWarning: (message: string) => void,
  ): Promise<Engine> {
    const keyPath = identityKeyPath(options.dir);
    return Engine.open({
      clock: systemClock,
      log: directory.log,
      store: directory.store,
      endpoints: endpointsOf(options.services, options.log === undefined ? {} : { log: options.log }),
      failures: embeddedFailures(options.log),
      wasCrash: directory.wasCrash,
      drainMs: drainMsOf(options),
      // A server that used this directory before may have registered endpoints that only accept requests signed with its key.
      // Only a key in the directory is found. If the server's key was in another file (`identity.keyFile`), those endpoints
      // refuse this engine.
      ...(existsSync(keyPath) ? { identity: identityKey(keyPath) } : {}),
      settings: { ...defaultFoldSettings, ...options.settings },
      ...(options.limits === undefined ? {} : { limits: options.limits }),
      onFailed: options.onFailed ?? exitWith,
      onWarning,
    });
  }

  /**
   * What Prometheus reads, as text: docs/metrics.md has the list. `openmetrics` is the newer of the two formats.
   *
   * @example
   * response.setHeader("content-type", "text/plain").end(await engine.metrics());
   */
  async metrics(format: MetricsFormat = "prometheus"): Promise<string> {
    const problems = measureProblems(problemsOf(this.engine));
    return writeMetrics([...(await this.engine.measure()), ...problems, ...this.#process.measure()], format);
  }

  /**
   * Begins no further step, waits until running steps have ended, at most `drainTimeout`, and releases the directory. Results that
   * are still awaited then do not come any more. A second call waits for the first.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    // Releases the directory and lets the process end, even if closing the engine fails.
    await using opened = new AsyncDisposableStack();
    opened.defer(this.#letProcessEnd);
    opened.defer(() => this.#process.close());
    opened.defer(() => this.#directory.close());
    await this.engine.close();
    this.#directory.noteEnd(this.engine.health());
    if (this.waiting > 0)
      this.#onWarning(
        `Results that are awaited while the engine closes, and do not come any more: ${this.waiting}. If an \`await\` is missing, ` +
          "add it: in a block with `await using`, write `return await`. The work goes on when the directory is opened again",
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function drainMsOf({ drainTimeout = "10s" }: HoldfastOptions): number {
  const ms = typeof drainTimeout === "string" ? parseDuration(drainTimeout) : drainTimeout;
  if (typeof ms === "number" && ms >= 0) return ms;
  throw new TypeError('drainTimeout takes a duration, e.g. "30s", or milliseconds.');
}

/**
 * Keeps the process alive, which the engine's own timers and threads do not. Otherwise it would exit while it waits for one of
 * them.
 */
export function keepProcessAlive(): () => void {
  const interval = setInterval(() => {}, INTERVAL_MS_MAX);
  return () => clearInterval(interval);
}

/**
 * Ends the process after a failure of the engine. The state in memory may be wrong, and the next start recovers from what is
 * durable.
 */
export function exitWith(reason: Error): void {
  console.error(`holdfast: stopped: ${shownLine(reason.message)}`);
  process.exit(EXIT_SOFTWARE_ERROR);
}
