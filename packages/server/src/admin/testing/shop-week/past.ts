/** Runs an engine on a simulated clock. If it writes to a data directory, a real server can later start from that directory. */
import { setImmediate as turn } from "node:timers/promises";

import type { HandlerEndpoint, Servable } from "@holdfast/protocol";
import { MemoryLogData, MemoryLog, MemoryStore, MemoryStoreData } from "@holdfast/storage";
import { openDataDirectory } from "@holdfast/storage/data-directory";

import { VirtualClock } from "../../../base/virtual-clock.ts";
import { LocalClient } from "../../../hosts/embedded/local-client.ts";
import type { EngineLimits } from "../../../runtime/engine/engine-options.ts";
import { Engine } from "../../../runtime/engine/engine.ts";
import { createInProcessEndpoints } from "../../../runtime/invoker/in-process-endpoints.ts";
import { AuditLog } from "../../operations/audit/audit-log.ts";
import { auditedEngine } from "../../operations/audit/audited-engine.ts";
import { MetricsHistory } from "../../operations/history/metrics-history.ts";
import { longestInboxes } from "../../operations/search/object-search.ts";

const HOUR_MS = 3_600_000;
/** The number of event-loop ticks without a record after which handlers are assumed to be waiting for the clock. */
const QUIET_TURNS = 5;

export class Past {
  readonly clock: VirtualClock;
  engine!: Engine;
  client!: LocalClient;
  history!: MetricsHistory;
  /** The engine limits, which take effect at the next call to `release`. */
  limits: Partial<EngineLimits> = {};
  readonly #dir: string | undefined;
  readonly #memory = { log: new MemoryLogData(), store: new MemoryStoreData() };
  readonly #disk: () => { freeBytes: number; usedBytes: number };
  readonly #endpoints = new Map<string, HandlerEndpoint>();
  #opened = new AsyncDisposableStack();

  /**
   * Without `dir`, the data stays in memory. This saves about a second per engine start, because a data directory has to
   * start worker threads.
   */
  constructor(start: number, disk: () => { freeBytes: number; usedBytes: number }, dir?: string) {
    this.clock = new VirtualClock(start);
    this.#dir = dir;
    this.#disk = disk;
  }

  /** Adds a deployment whose services replace older ones. This restarts the engine. */
  async release(name: string, services: readonly Servable[]): Promise<void> {
    await this.close();
    const { clock } = this;
    const [endpoint] = createInProcessEndpoints(services, { clock, log: () => {} }).values();
    this.#endpoints.set(name, endpoint);
    const directory = await this.#openStorage();
    const engine = await Engine.open({
      clock,
      log: directory.log,
      store: directory.store,
      endpoints: this.#endpoints,
      limits: this.limits,
      checkpoints: { intervalMs: 12 * HOUR_MS },
      retentionIntervalMs: 12 * HOUR_MS,
      onFailed: (reason) => {
        throw reason;
      },
      onWarning: console.warn,
    });
    const longestQueues = (most) => longestInboxes(engine, most);
    const history = new MetricsHistory(engine, { clock, disk: this.#disk, longestQueues });
    this.engine = engine;
    this.history = history;
    this.client = new LocalClient(engine);
    this.#opened = new AsyncDisposableStack();
    this.#opened.defer(async () => {
      history.close();
      await engine.close();
      directory.recordShutdown(engine.health());
      await directory.close();
    });
  }

  async #openStorage() {
    if (this.#dir !== undefined) return await openDataDirectory(this.#dir, { onWarning: console.warn });
    const log = await MemoryLog.open({ memory: this.#memory.log });
    const store = await MemoryStore.open({ memory: this.#memory.store });
    return { log, store, recordShutdown: () => {}, close: () => Promise.all([log.close(), store.close()]) };
  }

  /** Moves an in-process release to a network address. */
  async moveTo(name: string, url: string): Promise<string> {
    const [[id]] = [...this.engine.tables.deployments.loaded()].filter(
      ([, row]) => row?.url === `in-process:${name}`,
    );
    const manifest = await this.engine.discover(url, {});
    await this.engine.propose({ kind: "update-deployment", id, url, headers: {}, manifest });
    return id;
  }

  /** Returns an audited engine that attributes its changes to an admin with this name. */
  as(name: string, reason: string) {
    const audit = new AuditLog(this.engine, { keptMs: Infinity, entriesMax: Infinity });
    return auditedEngine(this.engine, audit, { name, role: "admin", reason }, () => {});
  }

  async advanceTo(time: number): Promise<void> {
    do await this.#settle();
    while (this.clock.step(time));
  }

  /** Waits until the engine is idle. Steps that are waiting for the clock do not count as work. */
  async #settle(): Promise<void> {
    for (let quiet = 0, seen = -1; quiet < QUIET_TURNS; quiet++) {
      await turn();
      if (seen === this.engine.progress) continue;
      seen = this.engine.progress;
      quiet = -1;
      await new Promise((resolve, reject) => this.engine.whenDurable(resolve, reject));
    }
  }

  close(): Promise<void> {
    return this.#opened.disposeAsync();
  }
}
