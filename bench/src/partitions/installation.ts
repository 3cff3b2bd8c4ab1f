/** The servers, the handler process and the database of one setup in the scaling benchmark. */
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { holdfastProcesses } from "../contenders/holdfast.ts";
import { HOST, startHandlers } from "../contenders/processes.ts";
import type { LogSystem } from "../contenders/running-cluster.ts";
import type { LoadGenerator } from "../load/load-generator.ts";
import { exactly } from "../load/plan.ts";
import { directoryBytes } from "../machine/directory-bytes.ts";
import { readMetrics } from "../machine/metrics.ts";
import { usageOf } from "../machine/usage.ts";
import type { Database } from "./databases.ts";

/** The total for all servers of a setup. */
export const CALLERS = 300;
/** A placement has settled if it stays the same for this long. A planned move starts after three seconds. */
const SETTLED_MS = 8_000;
const SETTLE_MS_MAX = 300_000;
const POLL_MS = 1_000;

export interface Setup {
  readonly name: string;
  readonly servers: number;
  readonly partitions: number;
  /** Undefined for a local log. */
  readonly database?: Database;
}

/** A server's time includes its supervisor and all of its partitions. */
export interface CpuSeconds {
  readonly servers: readonly number[];
  readonly database: number;
}

interface PartitionStatus {
  /** The leader comes first. */
  readonly servers: ReadonlyArray<{ readonly name: string }>;
  /** The servers that the partition is assigned to. Absent if every server holds a copy. */
  readonly holders?: readonly string[];
}

export class Installation {
  readonly setup: Setup;
  readonly #servers: Array<{ readonly process: EngineProcess; readonly data: string }> = [];
  #log: LogSystem | undefined;
  #loads = 0;

  private constructor(setup: Setup) {
    this.setup = setup;
  }

  /** The processes run with default Node options and default settings, until `opened` is disposed of. */
  static async start(setup: Setup, opened: AsyncDisposableStack): Promise<Installation> {
    const installation = new Installation(setup);
    const directory = opened.use(new TemporaryDirectory());
    const log = opened.adopt(await setup.database?.start(directory.file("database")), (each) => each?.stop());
    installation.#log = log;
    for (let index = 0; index < setup.servers; index++) {
      const data = directory.file(`data-${index}`);
      const settings = {
        "partitions.count": setup.partitions,
        ...(log && { "log.url": log.url, "cluster.name": `server-${index}` }),
      };
      const process = opened.use(await EngineProcess.start({ data, settings, detectsSlowLog: true }));
      installation.#servers.push({ process, data });
      if (index > 0) continue;
      const ports = { ingressPort: portOf(process.ingressUrl), adminPort: portOf(process.adminUrl) };
      opened.use((await startHandlers(holdfastProcesses, ports, directory.file("handlers.log"))).child);
    }
    return installation;
  }

  /** Runs ten-step workflows with distinct keys. Every server gets an equal share of the callers and of the workflows. */
  async runWorkflows(generator: LoadGenerator, count: number): Promise<void> {
    const loads = this.#servers.map(({ process }, index) => {
      const share = (total: number): number => Math.floor((total + index) / this.#servers.length);
      return generator.run({
        target: { host: HOST, port: portOf(process.ingressUrl) },
        request: { method: "POST", path: "/flow/{key}/run", body: "10" },
        expect: "55",
        connections: share(CALLERS),
        keySuffix: `${this.#loads++}-`,
        pace: exactly(share(count)),
      });
    });
    await Promise.all(loads);
  }

  cpuSeconds(): CpuSeconds {
    return {
      servers: this.#servers.map(({ process }) => usageOf([process.pid]).cpuMicros / 1e6),
      database: usageOf(this.#log?.pids ?? []).cpuMicros / 1e6,
    };
  }

  /** Returns the size of each server's data directory. */
  diskBytes(): readonly number[] {
    return this.#servers.map(({ data }) => directoryBytes(data));
  }

  /** Returns the sum of a metric over all servers and partitions. */
  async metric(name: string): Promise<number> {
    let sum = 0;
    for (const { process } of this.#servers) sum += (await readMetrics(process.adminUrl))(name);
    return sum;
  }

  /** Returns the indexes of the servers that hold each partition, with the leader first, or none while a copy is moving. */
  async placement(): Promise<ReadonlyArray<readonly number[]>> {
    if (this.#log === undefined) return Array.from({ length: this.setup.partitions }, () => [0]);
    const response = await fetch(`${this.#servers[0]?.process.adminUrl}/cluster`);
    if (!response.ok) return [];
    const status = (await response.json()) as PartitionStatus & { readonly partitions?: PartitionStatus[] };
    return (status.partitions ?? [status]).map(({ servers, holders }) => {
      if (holders !== undefined && holders.length !== servers.length) return [];
      const indexes = servers.map(({ name }) => Number(/^server-(\d+)/.exec(name)?.[1]));
      return [...indexes.slice(0, 1), ...indexes.slice(1).toSorted((a, b) => a - b)];
    });
  }

  /** Waits until all partitions have the same number of copies, the leaders are spread, and nothing moves. */
  async settle(): Promise<void> {
    if (this.setup.servers === 1) return;
    let [previous, since] = ["", 0];
    const isSettled = async (): Promise<boolean> => {
      const placement = await this.placement();
      const text = JSON.stringify(placement);
      if (text !== previous) [previous, since] = [text, performance.now()];
      const copies = placement[0]?.length ?? 0;
      if (copies < 2 || placement.some(({ length }) => length !== copies)) return false;
      const leaders = new Set(placement.map(([leader]) => leader));
      if (leaders.size < Math.min(this.setup.servers, this.setup.partitions)) return false;
      return placement.length === 1 || performance.now() - since >= SETTLED_MS;
    };
    await until(isSettled, `the placement of ${this.setup.name} to settle`, {
      msMax: SETTLE_MS_MAX,
      pauseMs: POLL_MS,
    });
  }
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}
