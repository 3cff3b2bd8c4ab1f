/**
 * Runs the services file alongside the server. Starts the services process, registers it as a deployment, and restarts the
 * process when the file changes or the process exits.
 */
import { setTimeout as wait } from "node:timers/promises";

import { toErrorReport } from "../error-report.ts";
import { waitForAbort } from "../server/shutdown-signal.ts";
import { BackgroundAnalysis } from "../source-analysis/background-analysis.ts";
import type { CodeLoad, DevDeployment } from "./dev-deployment.ts";
import { saveDevPort } from "./dev-directory.ts";
import type { DevReporter } from "./dev-reporter.ts";
import { withEnvFiles } from "./env-files.ts";
import { DEV_DRAIN_MS } from "./ipc-messages.ts";
import {
  DevServicesProcess,
  type DevServicesProcessOptions,
  type DevServicesStartResult,
} from "./services-process.ts";
import { WatchedFiles } from "./watched-files.ts";

export type DevSessionOptions = {
  readonly file: string;
  readonly envFiles: readonly string[];
  readonly data: string;
  /** The preferred port of the services process, or 0 for any. */
  readonly port: number;
  readonly deployment: DevDeployment;
  readonly reporter: DevReporter;
  /** Called before each start of the services process. */
  readonly onLoad: () => void;
  readonly stop: AbortSignal;
} & Pick<DevServicesProcessOptions, "directory" | "variables" | "warnings">;

const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 5_000;
/** The restart backoff is reset after a process has run for this long. */
const HEALTHY_MS = 10_000;

type RunEnd =
  | { readonly why: "stopped" }
  | { readonly why: "changed" }
  | { readonly why: "exited"; readonly how: string };

export class DevSession {
  readonly #options: DevSessionOptions;
  readonly #files: WatchedFiles;
  readonly #analysis: BackgroundAnalysis;
  #port: number;
  #retryMs = RETRY_MS_MIN;

  constructor(options: DevSessionOptions) {
    this.#options = options;
    this.#analysis = new BackgroundAnalysis(options);
    this.#files = new WatchedFiles((message) => options.reporter.warning(message));
    this.#port = options.port;
  }

  /** Runs until `stop` aborts. */
  async run(): Promise<void> {
    const { stop, reporter, file, envFiles } = this.#options;
    for (const path of [file, ...envFiles]) this.#files.add(path);
    try {
      while (!stop.aborted) {
        const began = performance.now();
        const ended = await this.#runOnce(began);
        if (ended.why !== "exited") continue;
        if (performance.now() - began > HEALTHY_MS) this.#retryMs = RETRY_MS_MIN;
        reporter.exited(ended.how, this.#retryMs);
        await this.#pause();
      }
    } finally {
      this.#files.close();
    }
  }

  /** Runs the services process once. Resolves after the process has exited. */
  async #runOnce(began: number): Promise<RunEnd> {
    const { file, envFiles, directory, variables, warnings, reporter, stop } = this.#options;
    this.#options.onLoad();
    const loaded = [file];
    const services = new DevServicesProcess({
      file,
      directory,
      variables: withEnvFiles(variables, envFiles, (message) => reporter.warning(message)),
      port: this.#port,
      warnings,
      onImported: (imported, stamp) => {
        loaded.push(imported);
        this.#files.add(imported, stamp);
      },
      onLine: (stream, line) => reporter.line(stream, line),
    });
    using interrupted = new Interruption(stop);
    const changed = this.#untilChanged(interrupted.signal);
    const stopped = waitForAbort(stop).then((): RunEnd => ({ why: "stopped" }));
    const outcome = await Promise.race([services.started, changed, stopped]);
    if ("kind" in outcome) await this.#report(outcome, { began, pid: services.pid });
    // If the file failed to load, ignore the process exit and wait for the file to change before restarting.
    const isReady = "kind" in outcome && outcome.kind === "ready";
    if (isReady && warnings && !file.endsWith(".go")) this.#analysis.request(loaded);
    const exited = services.exited.then((how): RunEnd => ({ why: "exited", how }));
    const ended = await Promise.race([changed, stopped, ...(isReady ? [exited] : [])]);
    await services.stop(isReady && ended.why === "stopped" ? DEV_DRAIN_MS.stop : DEV_DRAIN_MS.reload);
    return ended;
  }

  async #untilChanged(signal: AbortSignal): Promise<RunEnd> {
    const files = await this.#files.change(signal);
    if (files === undefined) return { why: "stopped" };
    this.#options.reporter.changed(files);
    this.#retryMs = RETRY_MS_MIN;
    return { why: "changed" };
  }

  async #report(outcome: DevServicesStartResult, life: CodeLoad): Promise<void> {
    const { reporter, stop } = this.#options;
    if (outcome.kind === "failed") {
      reporter.fileFailed(outcome.error);
      return;
    }
    try {
      await this.#register(outcome, life);
    } catch (error) {
      if (!stop.aborted) reporter.refused(toErrorReport(error));
    }
  }

  async #register(
    outcome: DevServicesStartResult & { readonly kind: "ready" },
    life: CodeLoad,
  ): Promise<void> {
    const { deployment, reporter, data } = this.#options;
    const { url, port } = outcome;
    if (port !== this.#port && this.#port !== 0) reporter.moved(this.#port, port);
    this.#port = port;
    saveDevPort(data, port);
    await deployment.register(url, { began: life.began, pid: outcome.pid ?? life.pid });
  }

  /** Waits before a restart, so that a file that crashes immediately does not saturate the CPU. A file change ends the wait. */
  async #pause(): Promise<void> {
    using interrupted = new Interruption(this.#options.stop);
    const pause = wait(this.#retryMs, undefined, { signal: interrupted.signal }).catch(() => {
      // Stopped, or the file has changed.
    });
    this.#retryMs = Math.min(RETRY_MS_MAX, this.#retryMs * 2);
    await Promise.race([pause, this.#untilChanged(interrupted.signal)]);
  }
}

/** A signal that aborts when its `using` block exits or when `outer` aborts. */
class Interruption implements Disposable {
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();

  constructor(outer: AbortSignal) {
    this.signal = AbortSignal.any([outer, this.#controller.signal]);
  }

  [Symbol.dispose](): void {
    this.#controller.abort();
  }
}
