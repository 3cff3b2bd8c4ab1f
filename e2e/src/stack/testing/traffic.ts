/** Steady deployments of many apps. Each app has one caller, which starts a deployment when its previous one has ended. */

import { createHash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";

import { seededRandom, until } from "@holdfast/testkit";

import { Caller, type Reply } from "./caller.ts";
import type { Stack } from "./stack.ts";

const APPS = 20;
/** An upload takes up to this long, so most workflows are in flight at any moment. */
const UPLOAD_MS_MAX = 5_000;
/** Each app repeats this sequence, from its own starting point. A newer deployment overtakes an "overtaken" one. */
const KINDS = [
  "healthy",
  "healthy",
  "crashing",
  "healthy",
  "overtaken",
  "healthy",
  "cancelled",
  "healthy",
] as const;

export interface Deployment {
  readonly kind: (typeof KINDS)[number];
  readonly app: string;
  readonly revision: number;
  readonly image: string;
  /** Changes if the workflow is started again after a restore. */
  invocationId: string;
  /** The time from the report of its upload to its result, in ms. */
  resultMs?: number;
  /** What the caller was told: "succeeded", or the code of the failure. */
  report?: string;
  /** True once the caller has sent a cancellation. */
  isCancelled?: boolean;
}

interface Interruptions {
  readonly afterUpload?: () => Promise<void>;
  /** Counts from the report of the upload. */
  readonly cancelAfterMs?: number;
}

let runs = 0;

export class Traffic implements AsyncDisposable {
  /** The start of the name of each app. */
  readonly prefix: string = `run${++runs}-`;
  /** The deployments that the server has accepted. */
  readonly deployments: Deployment[] = [];
  /** The longest time that a request other than the wait for a result needed, including its repetitions, in ms. */
  longestCallMs = 0;
  readonly #stack: Stack;
  #caller: Caller;
  /** Set while the log is lost. */
  #outage: PromiseWithResolvers<void> | undefined = undefined;
  #interruptedAt = 0;
  /** The deployments that had no result when the log was lost. */
  #interrupted = new Set<Deployment>();
  readonly #callers: Promise<unknown>;
  #isStopping = false;
  #failure: Error | undefined = undefined;

  /** With zero apps, only the caller of `start` deploys. */
  constructor(stack: Stack, appCount: number = APPS) {
    this.#stack = stack;
    this.#caller = new Caller(stack);
    const apps = Array.from({ length: appCount }, (_, index) =>
      this.#deployRepeatedly(index).catch((error: Error) => void (this.#failure ??= error)),
    );
    this.#callers = Promise.all(apps);
  }

  /** Waits until this many deployments have ended that start from now on. */
  async progress(count: number): Promise<void> {
    const earlier = this.deployments.length;
    const ended = () => this.deployments.slice(earlier).filter(({ report }) => report !== undefined).length;
    await this.#until(() => ended() >= count, `${count} deployments`);
  }

  /** Waits until the deployments that are in flight have ended. */
  async untilAllEnded(): Promise<void> {
    const inFlight = this.deployments.filter(({ report }) => report === undefined);
    await this.#until(
      () => inFlight.every(({ report }) => report !== undefined),
      "the deployments in flight",
    );
  }

  async #until(isDone: () => boolean, what: string): Promise<void> {
    await until(() => this.#failure !== undefined || isDone(), what, { pauseMs: 100, msMax: 900_000 });
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Starts no more deployments, and waits for the others. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#callers;
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #deployRepeatedly(index: number): Promise<void> {
    const [app, random] = [`${this.prefix}app${index}`, seededRandom(index + 1)];
    for (let round = 1; !this.#isStopping; round++) {
      const kind = KINDS[(index + round) % KINDS.length] ?? "healthy";
      // The fake region reports a crash for revisions that end in 13.
      const deployment = await this.start(app, round * 100 + (kind === "crashing" ? 13 : 0), kind);
      await delay(random() * UPLOAD_MS_MAX);
      if (kind === "overtaken") await this.finish(await this.start(app, deployment.revision + 1));
      await this.finish(deployment, kind === "cancelled" ? { cancelAfterMs: random() * 300 } : {});
    }
  }

  /** Starts a workflow, which then waits for its upload. */
  async start(app: string, revision: number, kind: Deployment["kind"] = "healthy"): Promise<Deployment> {
    const image = `${app}-${revision}`;
    const invocationId = await this.#send({ app, revision, image }).catch((error) => {
      if (this.#outage === undefined) throw error;
      return "";
    });
    if (this.#outage !== undefined) return this.#outage.promise.then(() => this.start(app, revision, kind));
    const deployment = { kind, app, revision, image, invocationId };
    this.deployments.push(deployment);
    return deployment;
  }

  async #send({ app, revision, image }: Pick<Deployment, "app" | "revision" | "image">): Promise<string> {
    const reply = await this.#call(`/deploy/${image}/run/send`, { app, revision });
    return (JSON.parse(successful(reply)) as { invocationId: string }).invocationId;
  }

  /** Uploads the source, reports it, and waits for the result. */
  async finish(deployment: Deployment, interruptions: Interruptions = {}): Promise<void> {
    try {
      if (!this.#interrupted.has(deployment)) await this.#complete(deployment, interruptions);
    } catch (error) {
      if (!this.#interrupted.has(deployment)) throw error;
    }
    if (!this.#interrupted.has(deployment)) return;
    await this.#outage?.promise;
    await this.repeat(deployment, interruptions);
  }

  /** Waits for the result of a deployment that an operator has restarted. */
  async finishRestart(deployment: Deployment): Promise<void> {
    deployment.report = await this.#result(deployment.image);
  }

  /** Abandons all requests, because the log is lost. */
  interrupt(): void {
    this.#outage = Promise.withResolvers();
    this.#interruptedAt = performance.now();
    this.#interrupted = new Set(this.deployments.filter(({ report }) => report === undefined));
    this.#caller[Symbol.dispose]();
  }

  /** Continues after a restore, and repeats every deployment except those that had ended before its backup. */
  async resume(endedBeforeBackup: ReadonlySet<Deployment>): Promise<void> {
    const lost = this.deployments.filter(
      (each) => !endedBeforeBackup.has(each) && !this.#interrupted.has(each),
    );
    this.#caller = new Caller(this.#stack);
    this.longestCallMs = Math.max(this.longestCallMs, performance.now() - this.#interruptedAt);
    this.#outage?.resolve();
    this.#outage = undefined;
    const repeatInOrder = async (ofApp: Deployment[]) => {
      for (const deployment of ofApp) await this.repeat(deployment);
    };
    const apps = Map.groupBy(lost, ({ app }) => app);
    await Promise.all([this.untilAllEnded(), ...[...apps.values()].map(repeatInOrder)]);
  }

  /** Does what the page tells callers to do after a restore. */
  async repeat(deployment: Deployment, interruptions: Interruptions = {}): Promise<void> {
    const { image, invocationId, report, isCancelled } = deployment;
    if (report === "succeeded" || (report === undefined && isCancelled !== true)) {
      deployment.invocationId = await this.#send(deployment);
      await this.#complete(deployment, interruptions);
    } else {
      const cancelled = await this.#caller.admin(`/invocations/${invocationId}/cancel`, {});
      if (cancelled.status !== 404 && cancelled.status !== 409) successful(cancelled);
      if (cancelled.status !== 404) await this.#result(image);
      deployment.report ??= "cancelled";
    }
    if (deployment.report === "succeeded") return;
    const discarded = await this.#caller.ingress("/region/discard", image);
    if (!discarded.body.includes("image-was-live")) successful(discarded);
  }

  async #complete(deployment: Deployment, { afterUpload, cancelAfterMs }: Interruptions): Promise<void> {
    const { image, invocationId } = deployment;
    const url = JSON.parse(successful(await this.#call(`/deploy/${image}/uploadUrl`))) as string;
    const source = `the source of ${image}`;
    successful(await this.#caller.upload(url, source));
    await afterUpload?.();
    const [checksum, began] = [createHash("sha256").update(source).digest("hex"), performance.now()];
    const resolved = await this.#call(`/restate/promises/deploy/${image}/upload/resolve`, checksum);
    // An overtaken workflow can end before it waits for the upload.
    if (deployment.kind !== "overtaken") successful(resolved);
    if (cancelAfterMs !== undefined) {
      await delay(cancelAfterMs);
      deployment.isCancelled = true;
      const cancelled = await this.#caller.admin(`/invocations/${invocationId}/cancel`, {});
      // The workflow may have completed already.
      if (cancelled.status !== 409) successful(cancelled);
    }
    deployment.report = await this.#result(image);
    deployment.resultMs ??= performance.now() - began;
  }

  async #result(image: string): Promise<string> {
    const result = await this.#caller.ingress(`/restate/workflow/deploy/${image}/attach`);
    if (!result.isFromHandler) successful(result);
    return result.status === 200 ? "succeeded" : (JSON.parse(result.body) as { error: string }).error;
  }

  async #call(path: string, value?: unknown): Promise<Reply> {
    const began = performance.now();
    const reply = await this.#caller.ingress(path, value);
    this.longestCallMs = Math.max(this.longestCallMs, performance.now() - began);
    return reply;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await Promise.race([this.#callers, delay(30_000, undefined, { ref: false })]);
    this.#caller[Symbol.dispose]();
  }
}

function successful({ status, body }: Reply): string {
  if (status >= 300) throw new Error(`A request failed with ${status}: ${body}`);
  return body;
}
