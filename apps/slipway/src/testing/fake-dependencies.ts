/** A fake `WorkflowDeps` that records the calls from Slipway's durable code. It uses a real in-memory database. */

import { PassThrough, Readable } from "node:stream";

import { TerminalError } from "@holdfast/sdk/v1";
import type { Dialect } from "kysely";

import { SlipwayDb, openSqliteDialect } from "../database/database.ts";
import { AppAddresses } from "../model/app-identity.ts";
import { DEFAULT_APP_SETTINGS, type AppSettings } from "../model/app-settings.ts";
import type { AppBuilder, BuildRequest, BuildResult } from "../model/interfaces/builder.ts";
import type { TlsCertificateManager, CertificateState } from "../model/interfaces/certificates.ts";
import type { Edge, EdgeResponse, EdgeRoute } from "../model/interfaces/edge.ts";
import type { DirTreeRef, FileTreeStore } from "../model/interfaces/file-tree-store.ts";
import type {
  HostPort,
  DesiredInstances,
  AppInstance,
  InstanceSpec,
  Region,
  RunningOneOffCommand,
  DeploymentFilesSpec,
  ScheduledRun,
  ScheduledRunResult,
} from "../model/interfaces/region.ts";
import type { DeployStepExecution, DeployStepStore } from "../model/interfaces/step-recorder.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import type { AppWorker } from "../model/workers.ts";
import type { WorkflowDeps } from "../workflows/dependencies.ts";
import { DesiredStatePublisher } from "../workflows/desired-state.ts";
import { FakeScheduledRuns } from "./fake-scheduled-runs.ts";

const PORT_BASE = 3000;
const ADDRESS: HostPort = { host: "127.0.0.1", port: PORT_BASE };

/** A region whose instances become healthy immediately, unless the test configures otherwise. */
export class FakeRegion implements Region {
  readonly name: string;
  /** Deployments that never become healthy here, with the reason. */
  readonly broken = new Map<string, string>();
  /** Deployments that have not become healthy yet. */
  readonly slow = new Set<string>();
  /** Deployments that are currently healthy but keep crashing. */
  readonly crashing = new Set<string>();
  /** Deployments that run with fewer instances than the live one. */
  readonly undersized = new Set<string>();
  /** Deployments that have written files. */
  readonly withFiles = new Set<string>();
  /** The files that each deployment has written to its directory. */
  readonly written = new Map<string, readonly string[]>();
  /** Maps each prepared deployment to the deployments that were running when it was prepared. */
  readonly prepared = new Map<string, readonly string[]>();
  /** The release commands that have run, each with its deployment. */
  readonly releases: string[] = [];
  /** The set of running deployments after each change. */
  readonly history: (readonly string[])[] = [];
  /** Release commands that fail. */
  readonly failingReleases = new Set<string>();
  /** Deployments whose release commands run until they are aborted or removed from this set. */
  readonly hangingReleases = new Set<string>();
  /** Deployments whose release commands are running. */
  readonly releasing = new Set<string>();
  /** The highest number of release commands that ran concurrently. */
  concurrentReleasesMax = 0;
  /** Commands that run until the test stops them. */
  readonly commands = new Set<{
    readonly deployment: string;
    readonly exited: Promise<number>;
    end(): void;
  }>();
  readonly scheduled = new FakeScheduledRuns();
  /** The promise that `whenStopped` returns. */
  stopped: Promise<void> = Promise.resolve();
  #desired: DesiredInstances = { generation: -1, instances: [] };
  readonly #waiting = new Set<() => void>();

  constructor(name: string) {
    this.name = name;
  }

  get running(): readonly string[] {
    return this.specs.map(({ deployment }) => deployment);
  }

  get specs(): readonly InstanceSpec[] {
    return this.#desired.instances.filter(({ worker }) => worker === undefined);
  }

  /** The running workers, each as "deployment name". */
  get workers(): readonly string[] {
    return this.#desired.instances.flatMap(({ deployment, worker, count = 1 }) =>
      worker === undefined ? [] : Array.from({ length: count }, () => `${deployment} ${worker}`),
    );
  }

  /** The number of callers that are waiting for a deployment to become healthy. */
  get waiting(): number {
    return this.#waiting.size;
  }

  apply(desired: DesiredInstances): void {
    if (desired.generation < this.#desired.generation) return;
    const before = this.running.join();
    this.#desired = desired;
    this.scheduled.apply(desired);
    if (this.running.join() !== before) this.history.push(this.running);
    this.changed();
  }

  lacksCapacity(deployment: string): boolean {
    return this.undersized.has(deployment);
  }

  /** Wakes the waiting callers. Call this after changing `slow`, `broken` or `hangingReleases`. */
  changed(): void {
    for (const check of this.#waiting) check();
  }

  whenHealthy(deployment: string, signal: AbortSignal): Promise<HostPort> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const reason = this.broken.get(deployment);
        const isDesired = this.running.includes(deployment);
        if (isDesired && reason === undefined && this.slow.has(deployment) && !signal.aborted) return;
        this.#waiting.delete(check);
        if (isDesired && reason === undefined && !signal.aborted) resolve(ADDRESS);
        else
          reject(
            new TerminalError(reason ?? `${deployment} is not desired`, {
              code: "region_unhealthy",
              status: 422,
            }),
          );
      };
      this.#waiting.add(check);
      signal.addEventListener("abort", check, { once: true });
      check();
    });
  }

  whenStopped(): Promise<void> {
    return this.stopped;
  }

  list(): readonly AppInstance[] {
    return this.running.map((deployment) => ({
      deployment,
      index: 0,
      status: "healthy",
      address: ADDRESS,
      restarts: 0,
      startedAt: 0,
      lastExit: undefined,
      ...(this.crashing.has(deployment) ? { trouble: { kind: "end", reason: "exit code 1" } } : {}),
    }));
  }

  onChange(): () => void {
    return () => undefined;
  }

  async runOnce({ deployment }: InstanceSpec, command: string, signal: AbortSignal): Promise<void> {
    this.releases.push(`${deployment}: ${command}`);
    this.releasing.add(deployment);
    this.concurrentReleasesMax = Math.max(this.concurrentReleasesMax, this.releasing.size);
    await new Promise<void>((resolve) => {
      const check = (): void => {
        if (this.hangingReleases.has(deployment) && !signal.aborted) return;
        this.#waiting.delete(check);
        resolve();
      };
      this.#waiting.add(check);
      signal.addEventListener("abort", check, { once: true });
      check();
    });
    this.releasing.delete(deployment);
    signal.throwIfAborted();
    if (this.failingReleases.has(command))
      throw new TerminalError(`${command} failed`, { code: "release_failed" });
  }

  runScheduled(spec: InstanceSpec, run: ScheduledRun, signal: AbortSignal): Promise<ScheduledRunResult> {
    return this.scheduled.run(spec, run, signal);
  }

  startCommand(deployment: string): Promise<RunningOneOffCommand | undefined> {
    if (!this.running.includes(deployment)) return Promise.resolve(undefined);
    const { promise: exited, resolve } = Promise.withResolvers<number>();
    const end = (): void => {
      this.commands.delete(command);
      resolve(0);
    };
    const command = { deployment, exited, end };
    this.commands.add(command);
    return Promise.resolve({
      input: new PassThrough(),
      output: Readable.from([]),
      exited,
      stop: end,
      ignoreOutput: end,
    });
  }

  commandsOf(deployment: string): readonly Promise<unknown>[] {
    return [...this.commands].filter((each) => each.deployment === deployment).map(({ exited }) => exited);
  }

  prepare({ deployment }: DeploymentFilesSpec): Promise<void> {
    if (!this.prepared.has(deployment)) this.prepared.set(deployment, this.running);
    return Promise.resolve();
  }

  keepsFiles(deployment: string): Promise<boolean> {
    return Promise.resolve(this.withFiles.has(deployment));
  }

  filesInFolder(deployment: string): Promise<readonly string[]> {
    return Promise.resolve(this.written.get(deployment) ?? []);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

export class FakeBuilder implements AppBuilder {
  readonly builds: BuildRequest[] = [];
  failure: Error | undefined = undefined;
  settings: Partial<AppSettings> = {};
  release: string | undefined = undefined;
  workers: readonly AppWorker[] = [];

  async build(request: BuildRequest): Promise<BuildResult> {
    await request.onBegin?.();
    this.builds.push(request);
    if (this.failure !== undefined) throw this.failure;
    return {
      artifact: { digest: `sha256:artifact-of-${request.source}`, files: 2, bytes: 20 },
      start: "node server.js",
      settings: { ...DEFAULT_APP_SETTINGS, ...this.settings },
      isCached: false,
      ...(this.workers.length === 0 ? {} : { workers: this.workers }),
      ...(this.release === undefined ? {} : { release: this.release }),
    };
  }

  placeOf(): undefined {
    return undefined;
  }
}

export class FakeStore implements FileTreeStore {
  readonly released: string[] = [];

  put(): Promise<never> {
    return Promise.reject(new Error("the fake store cannot store trees"));
  }

  digestOf(): Promise<never> {
    return Promise.reject(new Error("the fake store cannot compute digests"));
  }

  hold(): Promise<boolean> {
    return Promise.resolve(true);
  }

  unpack(): Promise<never> {
    return Promise.reject(new Error("the fake store cannot unpack trees"));
  }

  release(holder: string): Promise<void> {
    this.released.push(holder);
    return Promise.resolve();
  }
}

export class FakeEdge implements Edge {
  readonly routes = new Map<string, EdgeRoute>();
  /** Every route change, in order. */
  readonly changes: string[] = [];
  readonly visits = new Map<string, number>();
  /** Deployments whose root path responds with 500. */
  readonly brokenDeployments = new Set<string>();
  /** A path for which even broken deployments respond with 200. */
  workingPath: string | undefined = undefined;
  /** For each deployment, a promise that resolves when its in-flight requests have completed. */
  readonly requests = new Map<string, Promise<void>>();
  /** The request counts that Slipway has not taken yet. */
  readonly samples: TrafficSample[] = [];

  route(host: string, route: EdgeRoute): void {
    const before = this.routes.get(host);
    if (before !== undefined && before.version > route.version) return;
    this.routes.set(host, route);
    const to = route.state === undefined || route.state === "open" ? route.deployment : route.state;
    const line = `${host} -> ${to ?? "nothing"}`;
    if (this.changes.findLast((change) => change.startsWith(`${host} `)) !== line) this.changes.push(line);
  }

  visit(
    host: string,
    _: AbortSignal,
    deployment = this.routes.get(host)?.deployment,
    path = "/",
    region?: string,
  ): Promise<EdgeResponse> {
    if (deployment === undefined) return Promise.reject(new Error(`${host} has no deployment`));
    const isBroken =
      [deployment, `${deployment} ${region}`].some((key) => this.brokenDeployments.has(key)) &&
      path !== this.workingPath;
    return Promise.resolve({ status: isBroken ? 500 : 200, deployment });
  }

  whenDrained(deployment: string, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      void Promise.resolve(this.requests.get(deployment)).then(resolve);
    });
  }

  takeSamples(): readonly TrafficSample[] {
    return this.samples.splice(0);
  }

  onWanted(): void {
    // This edge proxy receives no traffic.
  }

  lastVisit(host: string): number | undefined {
    return this.visits.get(host);
  }
}

/** Records the names of executed steps, in the order in which they started. */
export class FakeRecorder implements DeployStepStore {
  readonly steps: string[] = [];

  async record<Result>(step: DeployStepExecution, work: () => Result | Promise<Result>): Promise<Result> {
    this.steps.push(`${step.deployment}: ${step.name}`);
    return work();
  }
}

/** Fake certificates whose states the test sets. A retry resets a certificate to the "order in progress" state. */
export class FakeCertificates implements TlsCertificateManager {
  readonly states = new Map<string, CertificateState>();

  stateOf(host: string): CertificateState {
    return this.states.get(host) ?? {};
  }

  retry(host: string): void {
    this.states.delete(host);
  }

  onChange(): void {
    // States change only when the test changes them.
  }
}

export interface FakeDependencies extends WorkflowDeps {
  readonly certificates: FakeCertificates;
  readonly builder: FakeBuilder;
  readonly store: FakeStore;
  readonly edge: FakeEdge;
  readonly regions: readonly [FakeRegion, FakeRegion];
  readonly recorder: FakeRecorder;
  /** Deployments and environments whose directories were deleted. */
  readonly removed: readonly string[];
  /** Sources that have been stored, but whose arrival was not signaled to the deployment. */
  readonly found: Map<string, DirTreeRef>;
}

/** `now` returns the engine's time, and `after` sets a timer on the engine's clock. */
export async function fakeDependencies(
  now: () => number,
  dialect: Dialect = openSqliteDialect(":memory:"),
  after: (ms: number, wake: () => void) => () => void = () => () => undefined,
): Promise<FakeDependencies> {
  const removed: string[] = [];
  const found = new Map<string, DirTreeRef>();
  const remove = (name: string): Promise<void> => {
    removed.push(name);
    return Promise.resolve();
  };
  const database = await SlipwayDb.open(dialect);
  const secrets = { seal: (text: string) => text, open: (text: string) => text };
  const regions = [new FakeRegion("fra"), new FakeRegion("iad")] as const;
  const edge = new FakeEdge();
  const addresses = new AppAddresses((host, port) => `http://${host}:${port}`, 0);
  addresses.setEdgePort(8_000);
  const hostNames = { baseDomain: "localhost", publicDomains: [] as string[], addresses };
  const onWarning = (message: string): void => {
    throw new Error(message);
  };
  return {
    database,
    secrets,
    regions,
    edge,
    certificates: new FakeCertificates(),
    ...hostNames,
    desired: new DesiredStatePublisher({ database, secrets, regions, edge, ...hostNames, onWarning }),
    clock: {
      now,
      sleep: (ms, signal) =>
        new Promise((resolve, reject) => {
          const clear = after(ms, resolve);
          signal?.addEventListener("abort", () => {
            clear();
            reject(signal.reason as Error);
          });
        }),
    },
    builder: new FakeBuilder(),
    images: {
      canRun: false,
      adopt: ({ image }) => Promise.reject(new Error(`there is no ${image}`)),
      requireAccess: () => Promise.resolve(),
      collect: () => Promise.resolve(),
    },
    store: new FakeStore(),
    hasBucket: false,
    recorder: new FakeRecorder(),
    objects: {
      addressFor: (key, { api }) => Promise.resolve(`${api}/v1/uploads/${key}?pass=x`),
      has: () => Promise.resolve(false),
      fetch: (key) => Promise.reject(new Error(`there is no ${key}`)),
      delete: () => Promise.resolve(),
    },
    uploads: { find: (deployment) => Promise.resolve(found.get(deployment) ?? null) },
    workspace: { remove, removeFiles: remove },
    instancesMax: 10,
    caches: { use: (_, work) => work({}), limit: () => Promise.resolve() },
    removed,
    found,
  };
}
