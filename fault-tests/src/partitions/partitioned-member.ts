/** A cluster server with several partitions, and the clients that connect to it. */
import { readFileSync, rmSync } from "node:fs";

import { EngineProcess, isRunning, killProcess, until, type EngineOptions } from "@holdfast/testkit";

import type { Acknowledgements } from "../workload/acknowledgements.ts";
import type { Load } from "../workload/load.ts";
import type { Testbed } from "../workload/testbed.ts";

export const PARTITIONS = 6;
const SETTINGS = {
  "partitions.count": PARTITIONS,
  "checkpoint.interval": 2_000,
};
const LOAD = { clients: 3, pauseMsMax: 300, relayShare: 0.4 };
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

export class PartitionedMember implements AsyncDisposable {
  readonly name: string;
  readonly #options: MemberOptions;
  readonly #engines: EngineProcess[] = [];
  /** The process of each partition. */
  #pids: number[] = [];
  #load: Load | undefined;
  #isFrozen = false;
  #restartsAtFault = 0;

  constructor(options: MemberOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get engine(): EngineProcess {
    const engine = this.#engines.at(-1);
    if (engine === undefined) throw new Error(`${this.name} has not been started`);
    return engine;
  }

  get output(): string {
    return this.#engines.map(({ output }) => output).join("\n--- next process ---\n");
  }

  get isBusy(): boolean {
    return (this.#load?.inFlight ?? 0) > 0;
  }

  /** True if the server's name in the cluster, which has a random suffix, belongs to this member. */
  hasName(name: string | undefined): boolean {
    return name?.startsWith(`${this.name}-`) === true;
  }

  async start(): Promise<void> {
    const { data, storage, takeOverMs } = this.#options;
    const settings = {
      ...SETTINGS,
      "cluster.name": this.name,
      "cluster.takeOverAfter": `${takeOverMs}ms`,
      ...storage.settings,
    };
    this.#engines.push(await EngineProcess.start({ ...storage, data, settings }));
    this.#pids = [...this.engine.partitionPids];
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
    const pids =
      partition === undefined
        ? [this.engine.pid, ...this.#children()]
        : this.#pids.slice(partition, partition + 1);
    this.#isFrozen = signal === "SIGSTOP";
    if (signal !== "SIGCONT") this.#restartsAtFault = this.#restarts();
    for (const pid of pids) killProcess(pid, signal);
  }

  /** Kills the process of a partition, and waits until its replacement is ready. */
  async killPartition(partition: number): Promise<void> {
    this.signal("SIGKILL", partition);
    await this.#awaitReplacement(partition);
  }

  /** Ends a freeze. If it has lasted too long, the supervisor has killed the process. */
  async resume(partition?: number): Promise<void> {
    this.signal("SIGCONT", partition);
    if (partition !== undefined && !this.#pids.slice(partition, partition + 1).every(isRunning))
      await this.#awaitReplacement(partition);
  }

  #children(): readonly number[] {
    const { pid } = this.engine;
    return (readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []).map(Number);
  }

  #restarts(): number {
    return this.engine.output.split("partition-restarted").length;
  }

  async #awaitReplacement(partition: number): Promise<void> {
    const isReplaced = (): boolean => this.#restarts() > this.#restartsAtFault;
    await until(isReplaced, `partition ${partition} of ${this.name} to restart`, WAIT_OPTIONS);
    const [fresh, ...more] = this.#children().filter((child) => !this.#pids.includes(child));
    if (fresh === undefined || more.length > 0) throw new Error(`Another process of ${this.name} has exited`);
    this.#pids[partition] = fresh;
  }

  async kill({ losesDisk }: { readonly losesDisk: boolean }): Promise<void> {
    this.signal("SIGKILL");
    await this.engine.exited;
    await this.abortLoad();
    if (losesDisk) rmSync(this.#options.data, { recursive: true, maxRetries: 10 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A frozen process would not notice that its supervisor has exited.
    if (this.#isFrozen) this.signal("SIGCONT");
    await this.#engines.at(-1)?.kill();
    await this.abortLoad();
  }
}
