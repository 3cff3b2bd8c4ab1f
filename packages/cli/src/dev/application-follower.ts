/**
 * Follows an application's own development server, and registers it when its code may have changed.
 *
 * Frameworks log every request, so the manifest is requested mainly after a sign of change: a saved source file, a port that
 * closes or opens, or a rejected attempt. Requests at growing intervals find the remaining changes.
 */
import { setTimeout as wait } from "node:timers/promises";

import type { Engine, LogLine } from "@holdfast/server";

import { toErrorReport, type ErrorReport } from "../error-report.ts";
import type { CliEnv } from "../process-environment.ts";
import { BackgroundAnalysis } from "../source-analysis/background-analysis.ts";
import type { DevDeployment } from "./dev-deployment.ts";
import type { DevReporter } from "./dev-reporter.ts";
import { isListening } from "./is-listening.ts";
import { SourceTreeWatcher } from "./source-tree-watcher.ts";

/** The interval between connections to the port. It is shorter than a typical restart. */
const PORT_CHECK_MS = 150;
/** The time that the application's watcher gets to notice a saved file. */
const SETTLE_MS = 400;
/** Limits how long a series of changes, such as the output of a code generator, can postpone a request. */
const SETTLE_MS_MAX = 5_000;
const POLL_MS_MIN = 1_000;
const POLL_MS_MAX = 15_000;
const POLL_FACTOR = 3;
/** Replaces `POLL_MS_MAX` during a failure if no save has been seen, because the sources may be in another directory. */
const UNWATCHED_FAILURE_POLL_MS_MAX = 3_000;

export type ApplicationFollowerOptions = {
  readonly url: string;
  readonly engine: Engine;
  readonly deployment: DevDeployment;
  readonly reporter: DevReporter;
  readonly stop: AbortSignal;
  /** False turns off the development warnings. */
  readonly warnings: boolean;
} & Pick<CliEnv, "directory" | "variables">;

export class ApplicationFollower {
  readonly #options: ApplicationFollowerOptions;
  /** The registered manifest as JSON. Undefined before the first registration. */
  #manifest: string | undefined;
  /** True if the code may have changed since its registration. An edit inside a handler does not change the manifest. */
  #isStale = true;
  #hasSeenSave = false;
  /** The `performance.now()` at which the manifest is requested next. */
  #pollAt = 0;
  /** The latest value for `#pollAt`. The first change after a request sets it. */
  #pollDeadline: number | undefined;
  #pollMs = POLL_MS_MIN;
  /** The problems that have been reported since the last registration. */
  readonly #reported = new Set<string>();
  /** Why the application last rejected an attempt. It is reported only if the manifest shows no other problem. */
  #rejection: string | undefined;
  readonly #analysis: BackgroundAnalysis;

  constructor(options: ApplicationFollowerOptions) {
    this.#options = options;
    this.#analysis = new BackgroundAnalysis(options);
  }

  /** Runs until `stop` aborts. */
  async run(): Promise<void> {
    const { url, directory, reporter, stop } = this.#options;
    const { hostname, port, protocol } = new URL(url);
    const host = hostname.replace(/^\[(.*)\]$/, "$1");
    using sources = new SourceTreeWatcher(
      () => {
        this.#hasSeenSave = true;
        this.#expectChange(SETTLE_MS);
      },
      () =>
        reporter.warning(
          "There are too many directories to watch, so some changes are noticed late. Run holdfast dev in your application's own directory.",
        ),
    );
    await sources.start(directory);
    let wasOpen = true;
    while (!stop.aborted) {
      const isOpen = await isListening(host, Number(port || (protocol === "https:" ? 443 : 80)));
      // A closed port is reported after a delay, so that a quick restart causes no message.
      if (isOpen !== wasOpen) this.#expectChange(isOpen ? 0 : POLL_MS_MIN);
      wasOpen = isOpen;
      if (performance.now() >= this.#pollAt && (await this.#poll())) wasOpen = true;
      await wait(PORT_CHECK_MS);
    }
  }

  /** Receives the lines of the server's log. */
  observe({ fields: { error, reason, service, handler } }: LogLine): void {
    if (error !== "endpoint-refused" || this.#isStale) return;
    const rejection = `${String(service)}/${String(handler)} could not start. ${String(reason)}`;
    if (this.#reported.has(rejection)) return;
    this.#rejection = rejection;
    this.#pollAt = 0;
  }

  #expectChange(delayMs: number): void {
    this.#isStale = true;
    this.#pollDeadline ??= performance.now() + SETTLE_MS_MAX;
    this.#pollAt = Math.min(this.#pollDeadline, performance.now() + delayMs);
    this.#pollMs = POLL_MS_MIN;
  }

  /** Returns true if the application works. */
  async #poll(): Promise<boolean> {
    // A change during the request sets an earlier time.
    this.#pollAt = Number.POSITIVE_INFINITY;
    this.#pollDeadline = undefined;
    const failure = await this.#synchronize().then(() => undefined, toErrorReport);
    if (failure !== undefined) {
      this.#isStale = true;
      this.#reportFailure(failure);
    }
    const limitMs = failure === undefined || this.#hasSeenSave ? POLL_MS_MAX : UNWATCHED_FAILURE_POLL_MS_MAX;
    const delayMs = Math.min(this.#pollMs, limitMs);
    this.#pollAt = Math.min(this.#pollAt, performance.now() + delayMs);
    this.#pollMs = delayMs * POLL_FACTOR;
    return failure === undefined;
  }

  async #synchronize(): Promise<void> {
    const { url, engine, deployment, reporter, stop } = this.#options;
    const began = performance.now();
    const [isStale, rejection] = [this.#isStale, this.#rejection];
    this.#isStale = false;
    this.#rejection = undefined;
    const manifest = JSON.stringify(await engine.discover(url, {}));
    if (stop.aborted) return;
    if (isStale || manifest !== this.#manifest) {
      await deployment.register(url, { began, pid: undefined });
      this.#manifest = manifest;
      this.#reported.clear();
      if (this.#options.warnings) this.#analysis.request([this.#options.directory]);
      return;
    }
    if (rejection !== undefined && this.#isNew(rejection))
      reporter.warning(
        `${rejection}. Check the application's output, and that its route accepts POST requests.`,
      );
    await deployment.recheck(url);
  }

  #reportFailure(failure: ErrorReport): void {
    const { url, engine, reporter, stop } = this.#options;
    const isUnreachable = failure.error === "deployment-unreachable";
    // A starting server refuses, resets and delays connections in turn, which is all one outage.
    if (stop.aborted || !this.#isNew(isUnreachable ? failure.error : failure.message)) return;
    if (isUnreachable) reporter.waiting(url, String(failure.details?.["reason"]));
    else if (failure.error !== "deployment-incompatible") reporter.refused(failure);
    else {
      const setup =
        "The URL must include the path of the route, such as /api/holdfast. " +
        `If the route has identityKeys, they must include this server's key: ${engine.identityKey}`;
      const hint = `The server is still running, and retries automatically.${this.#manifest === undefined ? ` ${setup}` : ""}`;
      reporter.refused({ ...failure, hint });
    }
  }

  #isNew(problem: string): boolean {
    if (this.#reported.has(problem)) return false;
    this.#reported.add(problem);
    return true;
  }
}
