/**
 * A server with in-memory storage and a virtual clock. Tests reach it only through its ingress and admin API. It opens no socket,
 * and the same random numbers produce the same run.
 */
import assert from "node:assert/strict";
import { setImmediate as nextTick } from "node:timers/promises";

import { defaultApplySettings, evenLayout } from "@holdfast/engine";
import { type HandlerEndpoint, type LogSink, MessageType, type Servable } from "@holdfast/protocol";
import { inProcessEndpoint } from "@holdfast/sdk";
import { OrphanedExecutions } from "@holdfast/sdk/internals";
import { MemoryLog, MemoryLogData, MemoryStore, MemoryStoreData } from "@holdfast/storage";

import {
  createAdminApi,
  inProcessAdminFetch,
  InvocationUpgrader,
  longestInboxes,
  MetricsHistory,
  replayCheckUnstartedCall,
} from "../../../admin/index.ts";
import {
  type Clock,
  type HttpHandler,
  ReceiveBudget,
  TEST_START_TIME,
  VirtualClock,
} from "../../../base/index.ts";
import { createIngress, defaultCallLimits, Outbox, OUTBOX_DEFAULTS } from "../../../ingress/index.ts";
import { Alerts, IncidentWatch, PartitionDetectors } from "../../../monitoring/index.ts";
import { Engine } from "../../../runtime/index.ts";
import { InProcessTransport } from "../../../runtime/invoker/in-process-transport.ts";
import { versionInfo } from "../serve-engine.ts";
import { backUpDisks, type MemoryBackup, type MemoryDisk, restoreDisks } from "./memory-backup.ts";
import { connectPartitions } from "./memory-partitions.ts";

/** The clock advances after this many event-loop ticks without work. A pending request may work without writing records. */
const IDLE_TICKS = 2;
const IDLE_TICKS_IN_REQUEST = 10;
const BYTES_MAX = 32 * 1024 * 1024;
const OUTBOX_INTERVAL_MS = 1_000;

export type VirtualServerOptions = {
  readonly partitions: number;
  readonly random: () => number;
  readonly log: LogSink;
  readonly restoreWindowMs?: number;
  /** The URL of an outbox in SQLite. Other databases would respond in real time. */
  readonly outboxUrl?: string;
};

type HandlerProcess = {
  readonly start: () => HandlerEndpoint;
  running?: HandlerEndpoint;
  /** Each function asks one attempt to suspend after its running steps. An attempt that has ended ignores it. */
  readonly drains: Set<() => void>;
};

export class VirtualServer {
  /** These addresses exist only for `fetch`. */
  readonly ingressUrl = "http://ingress.invalid";
  readonly adminUrl = "http://admin.invalid";
  readonly clock: VirtualClock = new VirtualClock(TEST_START_TIME);
  readonly #options: VirtualServerOptions;
  /** The processes that respond at each address, oldest first. */
  readonly #deployments = new Map<string, readonly HandlerProcess[]>();
  readonly #errors: unknown[] = [];
  #disks: readonly MemoryDisk[];
  #engines: Engine[] = [];
  #apis = { ingress: [] as HttpHandler[], admin: [] as HttpHandler[] };
  #process = new AbortController();
  #starting: Promise<void> | undefined;
  #downtime: Promise<void> | undefined;
  #pendingRequests = 0;

  constructor(options: VirtualServerOptions) {
    this.#options = options;
    this.#disks = Array.from({ length: options.partitions }, () => ({
      log: new MemoryLogData(),
      store: new MemoryStoreData(),
    }));
  }

  /** Starts the server, advances the clock until `main` has finished, and stops the server. Rejects after an internal error. */
  async run<Result>(main: () => Promise<Result>, durationMsMax: number): Promise<Result> {
    await this.#start(false);
    const state = { isFinished: false };
    const result = main().finally(() => (state.isFinished = true));
    result.catch(() => undefined); // It is awaited below.
    try {
      do {
        await this.#settle();
        if (this.#errors.length > 0) throw this.#errors[0];
        if (state.isFinished) return await result;
      } while (this.clock.step(TEST_START_TIME + durationMsMax));
      throw new Error(`The test did not finish within ${durationMsMax} virtual milliseconds`);
    } finally {
      this.#stop();
    }
  }

  /** Serves a release, and returns the URL with which to register it. */
  serve(release: string, services: readonly Servable[]): string {
    const url = `http://${release}.invalid`;
    const now = (): number => this.clock.now();
    const timers = { set: (ms: number, wake: () => void) => this.clock.after(ms, wake) };
    const start = (): HandlerEndpoint =>
      inProcessEndpoint(
        services,
        { release, log: this.#options.log },
        { now, elapsed: now, timers, left: new OrphanedExecutions() },
      );
    this.#deployments.set(url, [{ start, drains: new Set() }]);
    return url;
  }

  /** Replaces the code at `url` with the code at `sourceUrl`. Until `finished` resolves, each attempt reaches either version. */
  async rollOut(url: string, sourceUrl: string, finished: Promise<void>): Promise<void> {
    const [previous, next] = [this.#processesAt(url), this.#processesAt(sourceUrl)];
    this.#deployments.set(url, [...previous, ...next]);
    await finished;
    this.#deployments.set(url, next);
    for (const { drains } of previous) for (const drain of drains) drain();
  }

  readonly fetch: typeof fetch = async (url, init) => {
    while (this.#downtime !== undefined) await this.#downtime;
    this.#pendingRequests += 1;
    try {
      await this.#starting;
      assert.ok(!(url instanceof Request));
      // The server would generate a random request ID, which becomes part of the invocation ID.
      const forwarded = { requestId: String(this.#options.random()), isRepeated: false };
      const handle: HttpHandler = (req, res) =>
        String(url).startsWith(this.adminUrl)
          ? this.#apis.admin[0]?.(req, res)
          : this.#apis.ingress[0]?.(Object.assign(req, { forwarded }), res);
      return await inProcessAdminFetch(handle, "localhost")(url, init);
    } finally {
      this.#pendingRequests -= 1;
    }
  };

  /** Restarts all partitions from their durable data, as soon as no request is pending. Handlers can lose their memory too. */
  async crash({ includesHandlers }: { readonly includesHandlers: boolean }): Promise<void> {
    while (this.#isBusy) await this.#sleep(1);
    this.#stop();
    if (includesHandlers) for (const each of [...this.#deployments.values()].flat()) delete each.running;
    await this.#restart(true);
  }

  backUp(): MemoryBackup {
    return backUpDisks(this.#disks, this.clock.now());
  }

  /** Loses all data as soon as no request is pending, and starts on the activated backup after the downtime. Requests wait meanwhile. */
  async restore(backup: MemoryBackup, downtimeMs: number): Promise<void> {
    while (this.#isBusy) await this.#sleep(1);
    this.#stop();
    this.#downtime = this.#sleep(downtimeMs)
      .then(async () => {
        this.#disks = await restoreDisks(backup, this.clock.now());
        await this.#restart(false);
      })
      .finally(() => (this.#downtime = undefined));
    await this.#downtime;
  }

  get #isBusy(): boolean {
    return this.#pendingRequests > 0 || this.#starting !== undefined || this.#downtime !== undefined;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve));
  }

  #restart(wasCrash: boolean): Promise<void> {
    return (this.#starting = this.#start(wasCrash).finally(() => (this.#starting = undefined)));
  }

  async #settle(): Promise<void> {
    let seen = -1;
    for (let idle = 0; idle < (this.#pendingRequests > 0 ? IDLE_TICKS_IN_REQUEST : IDLE_TICKS);) {
      await nextTick();
      const progress = this.#engines.reduce((sum, engine) => sum + engine.progress, 0);
      idle = progress === seen && this.#starting === undefined ? idle + 1 : 0;
      seen = progress;
    }
  }

  #stop(): void {
    this.#process.abort();
    for (const engine of this.#engines) engine.abandon();
  }

  async #start(wasCrash: boolean): Promise<void> {
    this.#process = new AbortController();
    this.#engines = [];
    this.#apis = { ingress: [], admin: [] };
    const { signal } = this.#process;
    const { partitions, random, restoreWindowMs = 0, outboxUrl } = this.#options;
    // The timers and errors of a process end with it.
    const onError = (error: unknown): void => void (signal.aborted || this.#errors.push(error));
    const clock: Clock = {
      now: () => this.clock.now(),
      elapsed: () => this.clock.elapsed(),
      soon: (run) => this.clock.soon(() => signal.aborted || run()),
      after: (ms, wake) => this.clock.after(ms, () => signal.aborted || wake()),
    };
    for (const [partition, disk] of this.#disks.entries()) {
      const engine = await Engine.open({
        clock,
        wasCrash,
        log: await MemoryLog.open({ memory: disk.log }),
        store: await MemoryStore.open({ memory: disk.store }),
        placement: partitions === 1 ? undefined : { ...evenLayout(partitions), partition },
        checkStart: replayCheckUnstartedCall,
        settings: { ...defaultApplySettings, restoreWindowMs },
        outside: {
          connect: ({ url }) => new InProcessTransport(this.#endpointAt(url), BYTES_MAX),
          discover: async (url) => this.#endpointAt(url).manifest,
          fillRandom: (bytes) => bytes.set(bytes.map(() => random() * 256)),
        },
        onFailed: onError,
        onWarning: (message) => onError(new Error(message)),
      });
      this.#engines.push(engine);
    }
    if (partitions > 1) connectPartitions(this.#engines, clock, signal);
    for (const engine of this.#engines) this.#serveApis(engine, onError);
    if (outboxUrl === undefined) return;
    const outbox = await Outbox.open(this.#engines[0] ?? assert.fail(), clock, {
      url: outboxUrl,
      table: OUTBOX_DEFAULTS.table,
      intervalMs: OUTBOX_INTERVAL_MS,
      limits: { ...defaultCallLimits, acceptsLargeIntegers: false },
    });
    signal.addEventListener("abort", () => void outbox.close());
  }

  #processesAt(url: string): readonly HandlerProcess[] {
    return this.#deployments.get(new URL(url).origin) ?? assert.fail(`Nothing is served at ${url}`);
  }

  /** Acts as a load balancer for the processes at the address. */
  #endpointAt(url: string): HandlerEndpoint {
    const pick = (): Required<HandlerProcess> => {
      const processes = this.#processesAt(url);
      const picked = processes[Math.floor(this.#options.random() * processes.length)] ?? assert.fail();
      return { ...picked, running: (picked.running ??= picked.start()) };
    };
    return {
      manifest: pick().running.manifest,
      open: (start, engine) => {
        const { running, drains } = pick();
        const session = running.open(start, engine);
        drains.add(() => session.receive({ type: MessageType.SuspendRequest, drains: true }));
        return session;
      },
    };
  }

  #serveApis(engine: Engine, onError: (error: unknown) => void): void {
    const peers = engine.partitions && this.#apis;
    const common = {
      ...defaultCallLimits,
      hosts: [],
      budget: new ReceiveBudget(BYTES_MAX, "ingress.receivingBytesMax"),
    };
    const ingress = {
      ...common,
      waitingCallsMax: 1_000,
      storedHeaders: [],
      corsOrigins: [],
      refuseCrossSite: false,
      authenticate: undefined,
      partitions: peers?.ingress,
    };
    const versions = new InvocationUpgrader(engine, {
      listedBy: "holdfast deployments unserved",
      onInternalError: onError,
      polls: false,
    });
    this.#process.signal.addEventListener("abort", () => versions.close());
    const admin = {
      versions,
      ...common,
      ...watchIncidents(engine, this.adminUrl, onError),
      token: undefined,
      startedAt: engine.now(),
      version: versionInfo(this.ingressUrl),
      limits: [],
      config: [],
      closing: this.#process.signal,
      forwarders: peers?.admin,
    };
    this.#apis.ingress.push(createIngress(engine, ingress, onError));
    this.#apis.admin.push(createAdminApi(engine, admin, onError));
  }
}

/** Incidents are detected only when they are requested, because periodic checks would take most of a test's time. */
function watchIncidents(
  engine: Engine,
  consoleUrl: string,
  onInternalError: (error: unknown) => void,
): { history: MetricsHistory; incidents?: IncidentWatch } {
  const { clock } = engine;
  const history = new MetricsHistory(engine, {
    clock,
    disk: () => undefined,
    longestQueues: (count) => longestInboxes(engine, count),
  });
  const sources = {
    clock: { after: () => () => {} },
    history,
    alertsOnFirstFailure: true,
    problems: () => [],
    unserved: () => ({ away: new Set<string>(), report: undefined }),
    alerts: new Alerts(engine, { receivers: [], consoleUrl, clock, onInternalError }),
    consoleUrl,
    onInternalError,
  };
  if (engine.partitions !== undefined) void new PartitionDetectors(engine, sources);
  return engine.tables.partitions.isCoordinator
    ? { history, incidents: new IncidentWatch(engine, sources) }
    : { history };
}
