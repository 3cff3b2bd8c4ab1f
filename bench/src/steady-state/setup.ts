/** A Holdfast server with its handlers, whose costs are measured by thread. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { holdfastProcesses, portArguments } from "../contenders/holdfast.ts";
import { RunningTwoProcesses } from "../contenders/two-processes.ts";
import type { LoadGenerator } from "../load/load-generator.ts";
import { exactly, type LoadPlan } from "../load/plan.ts";
import { threadsOf, type ThreadUsage } from "../machine/usage.ts";

const CONNECTIONS = 50;
/** The default `retention.interval`, plus time for the last scan. */
const EXPIRY_DELAY_MS = 7_000;

export interface SetupOptions {
  readonly name: string;
  /** A checkout that has been built. */
  readonly checkout: string;
  /** The retention of journals and results. By default, nothing expires during a measurement. */
  readonly retentionMs?: number;
}

export type Workload = Pick<LoadPlan, "request" | "expect" | "echoed">;
/** Totals or costs per operation, by the title of their row. */
export type Costs = Readonly<Record<string, number>>;

export class Setup implements AsyncDisposable {
  readonly #running: RunningTwoProcesses;
  readonly #generator: LoadGenerator;
  readonly #retentionMs: number | undefined;
  #loads = 0;

  private constructor(running: RunningTwoProcesses, generator: LoadGenerator, retentionMs?: number) {
    this.#running = running;
    this.#generator = generator;
    this.#retentionMs = retentionMs;
  }

  static async start(
    { checkout, retentionMs }: SetupOptions,
    generator: LoadGenerator,
    directory: string,
  ): Promise<Setup> {
    const running = await RunningTwoProcesses.start(
      {
        ...holdfastProcesses,
        handlers: join(checkout, "bench/src/handlers/holdfast.ts"),
        server: ({ dataDirectory, ingressPort, adminPort }) => ({
          command: process.execPath,
          args: [
            join(checkout, "packages/cli/bin/holdfast.mjs"),
            "serve",
            "--data",
            dataDirectory,
            ...portArguments(ingressPort, adminPort),
          ],
          environment: retentionMs === undefined ? {} : retentionVariables(retentionMs),
        }),
      },
      directory,
    );
    return new Setup(running, generator, retentionMs);
  }

  /** Returns the operations per second. */
  async run(workload: Workload, operations: number): Promise<number> {
    const { elapsedMs } = await this.#generator.run({
      ...workload,
      target: this.#running.ingress,
      connections: CONNECTIONS,
      keySuffix: `-${String(this.#loads++).padStart(27, "0")}`, // A key is as long as a UUID.
      pace: exactly(operations),
    });
    return (operations / elapsedMs) * 1_000;
  }

  /** Resolves when all earlier operations have been stored, and have expired if they can. */
  async settle(): Promise<void> {
    if (this.#retentionMs !== undefined) await sleep(this.#retentionMs + EXPIRY_DELAY_MS);
    await this.#running.settle();
  }

  /** Returns the totals since the start. */
  costs(): Costs {
    const [server, handlers] = [this.#threads("server"), this.#threads("handlers")];
    const cpu = (threads: readonly ThreadUsage[], test: (thread: ThreadUsage) => boolean): number =>
      threads.filter(test).reduce((sum, { cpuMicros }) => sum + cpuMicros, 0);
    return {
      "CPU in all (µs)": cpu([...server, ...handlers], () => true),
      "Server: main thread": cpu(server, isMain),
      "Server: collector and compilers": cpu(server, isV8),
      "Server: log, store and other threads": cpu(server, (each) => !isMain(each) && !isV8(each)),
      "Handlers: main thread": cpu(handlers, isMain),
      "Handlers: other threads": cpu(handlers, (each) => !isMain(each)),
      "Store writes (bytes)": server.find(({ name }) => name.endsWith("-store"))?.writtenBytes ?? 0,
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.stop();
  }

  #threads(role: "server" | "handlers"): readonly ThreadUsage[] {
    return this.#running.pids(role).flatMap((pid) => threadsOf(pid));
  }
}

/** Returns the settings under which everything that an invocation leaves behind expires after `ms`. */
export function retentionVariables(ms: number): Readonly<Record<string, string>> {
  const kinds = ["JOURNAL", "IDEMPOTENCY", "WORKFLOW", "STREAMS", "EVENTS"];
  return Object.fromEntries(kinds.map((kind) => [`HOLDFAST_RETENTION_${kind}`, `${ms}ms`]));
}

export function costsPerOperation(before: Costs, after: Costs, operations: number): Costs {
  return Object.fromEntries(
    Object.entries(after).map(([name, total]) => [name, (total - (before[name] ?? 0)) / operations]),
  );
}

function isMain(thread: ThreadUsage): boolean {
  return thread.isMain;
}

function isV8({ name }: ThreadUsage): boolean {
  return name.includes("V8Worker");
}
