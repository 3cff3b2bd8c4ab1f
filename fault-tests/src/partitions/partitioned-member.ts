/** A cluster server with several partitions, and the clients that connect to it. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";

import type { ClusterInfo, ClusterPartitionInfo } from "@holdfast/protocol";
import {
  EngineProcess,
  isRunning,
  killProcess,
  spawnEngine,
  until,
  type EngineOptions,
  type HoldfastProcess,
} from "@holdfast/testkit";

import type { Acknowledgements } from "../workload/acknowledgements.ts";
import { get } from "../workload/http.ts";
import type { Load } from "../workload/load.ts";
import type { Testbed } from "../workload/testbed.ts";

export const PARTITIONS = 6;
/** The default number of copies of each partition. */
export const REPLICAS = 2;
const SETTINGS = {
  "partitions.count": PARTITIONS,
  "checkpoint.interval": 2_000,
  "cluster.replaceAfter": "10s",
};
const LOAD = { clients: 3, pauseMsMax: 300, relayShare: 0.4 };
const ASK_MS_MAX = 5_000;
export const WAIT_OPTIONS = { msMax: 180_000 };
export const POLL = { msMax: 180_000, pauseMs: 200 };

export type StorageOptions = Pick<EngineOptions, "settings" | "environment">;

export type MemberOptions = {
  readonly name: string;
  readonly testbed: Testbed;
  readonly data: string;
  readonly storage: StorageOptions;
  readonly takeOverMs: number;
};

type PartitionEvent = { readonly kind: string; readonly partition: number; readonly pid?: number };

export class PartitionedMember implements AsyncDisposable {
  readonly name: string;
  readonly #options: MemberOptions;
  readonly #processes: HoldfastProcess[] = [];
  #engine: EngineProcess | undefined;
  #load: Load | undefined;
  /** The process that the last fault of a single partition hit, and the event counts at that time. */
  #fault: { readonly pid: number; readonly recoveries: number; readonly otherExits: number } | undefined;

  constructor(options: MemberOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get engine(): EngineProcess {
    if (this.#engine === undefined) throw new Error(`${this.name} has not been started`);
    return this.#engine;
  }

  get #process(): HoldfastProcess {
    const process = this.#processes.at(-1);
    if (process === undefined) throw new Error(`${this.name} has not been started`);
    return process;
  }

  get output(): string {
    return this.#processes.map(({ output }) => output).join("\n--- next process ---\n");
  }

  get isBusy(): boolean {
    return (this.#load?.inFlight ?? 0) > 0;
  }

  /** True if the server's name in the cluster, which has a random suffix, belongs to this member. */
  hasName(name: string | undefined): boolean {
    return name?.startsWith(`${this.name}-`) === true;
  }

  hasCopy(partition: number): boolean {
    return existsSync(join(this.#options.data, "partitions-0", String(partition)));
  }

  /** Returns the log entries of one kind since the last start. */
  events(kind: string): readonly PartitionEvent[] {
    const lines = this.#process.output.split("\n").slice(0, -1);
    return lines
      .filter((line) => line.includes(`"kind":"${kind}"`))
      .map((line) => JSON.parse(line) as PartitionEvent);
  }

  /** Returns an empty list while the leader of partition 0 is changing. */
  async partitions(): Promise<readonly ClusterPartitionInfo[]> {
    try {
      const { text } = await get(`${this.engine.adminUrl}/cluster`, AbortSignal.timeout(ASK_MS_MAX));
      return (JSON.parse(text) as ClusterInfo).partitions ?? [];
    } catch {
      return [];
    }
  }

  async start(): Promise<void> {
    this.spawn();
    await this.whenReady();
  }

  spawn(): void {
    const { data, storage, takeOverMs } = this.#options;
    const settings = {
      ...SETTINGS,
      "cluster.name": this.name,
      "cluster.takeOverAfter": `${takeOverMs}ms`,
      ...storage.settings,
    };
    this.#processes.push(spawnEngine({ ...storage, data, settings, detectsSlowLog: true }));
  }

  async whenReady(): Promise<void> {
    this.#engine = await EngineProcess.whenReady(this.#process);
  }

  beginLoad(acknowledgements: Acknowledgements = this.#options.testbed.acknowledgements): void {
    this.#load = this.#options.testbed.load(this.engine, { ...LOAD, acknowledgements });
  }

  async abortLoad(): Promise<void> {
    await this.#load?.stop(0);
  }

  /** Stops the load after every waiting caller has received a response. */
  async endLoad(): Promise<void> {
    await this.#load?.stop(WAIT_OPTIONS.msMax);
    if ((this.#load?.aborted ?? 0) > 0) throw new Error(`Callers received no response from ${this.name}`);
  }

  /** Resolves when the next request to this server succeeds. */
  async responds(): Promise<void> {
    const before = this.#load?.succeeded ?? 0;
    await until(() => (this.#load?.succeeded ?? 0) > before, `${this.name} to respond`, WAIT_OPTIONS);
  }

  /** Signals the process of one partition, or the supervisor and all of its processes. */
  signal(signal: NodeJS.Signals, partition?: number): void {
    if (partition === undefined) return this.#process.signalAll(signal);
    if (signal !== "SIGCONT") {
      const pid = this.events("partition-spawned").findLast((event) => event.partition === partition)?.pid;
      if (pid === undefined) throw new Error(`${this.name} has no process for partition ${partition}`);
      this.#fault = { pid, recoveries: this.#recoveries(partition), otherExits: this.#otherExits(partition) };
    }
    if (this.#fault !== undefined) killProcess(this.#fault.pid, signal);
  }

  /** Kills the process of a partition, and waits until its replacement is ready. */
  async killPartition(partition: number): Promise<void> {
    this.signal("SIGKILL", partition);
    await this.#awaitReplacement(partition);
  }

  /** Ends a freeze. If it has lasted too long, the supervisor has killed the process. */
  async resume(partition?: number): Promise<void> {
    this.signal("SIGCONT", partition);
    if (partition !== undefined && this.#fault !== undefined && !isRunning(this.#fault.pid))
      await this.#awaitReplacement(partition);
  }

  /** A surplus copy can be removed instead of restarted. */
  #recoveries(partition: number): number {
    const events = [...this.events("partition-restarted"), ...this.events("copy-removed")];
    return events.filter((event) => event.partition === partition).length;
  }

  #otherExits(partition: number): number {
    return this.events("partition-stopped").filter((event) => event.partition !== partition).length;
  }

  async #awaitReplacement(partition: number): Promise<void> {
    const { recoveries = 0, otherExits = 0 } = this.#fault ?? {};
    const isReplaced = (): boolean => this.#recoveries(partition) > recoveries;
    await until(isReplaced, `partition ${partition} of ${this.name} to restart`, POLL);
    if (this.#otherExits(partition) > otherExits)
      throw new Error(`Another process of ${this.name} has exited`);
  }

  async kill({ losesDisk }: { readonly losesDisk: boolean }): Promise<void> {
    // The supervisor must not see its processes exit, which it would not if the machine failed.
    this.#process.signal("SIGSTOP");
    await this.#process.kill();
    await this.abortLoad();
    if (losesDisk) rmSync(this.#options.data, { recursive: true, maxRetries: 10 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#processes.at(-1)?.kill();
    await this.abortLoad();
  }
}
