/** A cluster server on its own simulated machine, with clients that connect only to this server. */
import { rmSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess, until } from "@holdfast/testkit";

import type { HttpResponse } from "../workload/http.ts";
import type { Load } from "../workload/load.ts";
import { oneOf, type Random } from "../workload/random.ts";
import type { Testbed } from "../workload/testbed.ts";
import type { Fault } from "./fault.ts";
import { disconnectFault } from "./machine-faults.ts";
import type { Machine } from "./network.ts";

const CLIENTS = 3;
/** Without a pause, so many requests would be acknowledged that verifying them would take longer than the faults. */
const PAUSE_MS_MAX = 100;
const SETTINGS = {
  "admin.open": "on",
  // The minimum allowed value, so that more failovers occur in the same time.
  "cluster.takeOverAfter": "1s",
  "checkpoint.interval": 500,
  "checkpoint.dirtyRows": 500,
};
/** The time within which every waiting caller must get a response when no fault is active. */
const RESPONSE_MS_MAX = 180_000;
const STOP_MS_MAX = 120_000;
/** Long enough for another server to take over and finish the frozen server's work. */
const LONG_MS = 4_000;
const BUSY_ATTEMPTS = 200;

export type MemberOptions = {
  readonly machine: Machine;
  readonly testbed: Testbed;
  /** The server's data directory. */
  readonly data: string;
  readonly logUrl: string;
  /** Called for each rejected request, so that the report can count it. */
  readonly onRefused: (response: HttpResponse) => void;
};

export class ClusterMember {
  readonly name: string;
  readonly #options: MemberOptions;
  readonly #outputs: string[] = [];
  #engine: EngineProcess | undefined;
  #load: Load | undefined;
  /** True while the server is being killed or stopped. Callers are not expected to get a response during that time. */
  #isEnding = false;

  constructor(options: MemberOptions) {
    this.name = options.machine.name;
    this.#options = options;
  }

  get engine(): EngineProcess {
    if (this.#engine === undefined) throw new Error(`${this.name} has not been started`);
    return this.#engine;
  }

  /** The output of each of this member's processes, in order. */
  get outputs(): readonly string[] {
    return [...this.#outputs, this.#engine?.output ?? ""];
  }

  async start(): Promise<void> {
    const { machine, data, logUrl } = this.#options;
    const own = machine.addressOn("clients");
    this.#engine = await EngineProcess.start({
      data,
      wrapper: machine.wrapper,
      detectsSlowLog: true,
      settings: {
        ...SETTINGS,
        "ingress.host": own,
        "admin.host": own,
        "cluster.host": machine.addressOn("servers"),
        "cluster.name": machine.name,
        "log.url": logUrl,
      },
    });
    this.#isEnding = false;
  }

  beginLoad(): void {
    const { testbed } = this.#options;
    const onFailure = (failure: HttpResponse | Error): void => this.#checkFailure(failure);
    this.#load = testbed.load(this.engine, { clients: CLIENTS, pauseMsMax: PAUSE_MS_MAX, onFailure });
  }

  /** Stops the load after every waiting caller has received a response. */
  async endLoad(): Promise<void> {
    const load = this.#load;
    if (load === undefined) return;
    await load.stop(RESPONSE_MS_MAX);
    if (load.aborted > 0)
      this.#options.testbed.verifier.report({
        kind: "stuck",
        text: `${load.aborted} callers received no response from ${this.name} within ${RESPONSE_MS_MAX} ms`,
      });
  }

  /** Resolves when the next request to this server succeeds. */
  async responds(): Promise<void> {
    const load = this.#load;
    const before = load?.succeeded ?? 0;
    await until(() => (load?.succeeded ?? 0) > before, `${this.name} to respond to its callers`, {
      msMax: RESPONSE_MS_MAX,
    });
  }

  #checkFailure(failure: HttpResponse | Error): void {
    if (this.#isEnding) return;
    if (!(failure instanceof Error)) this.#options.onRefused(failure);
    else
      this.#options.testbed.verifier.report({
        kind: "lost",
        text: `${this.name} is running, but a waiting caller received no response: ${failure.message} ${String(failure.cause)}`,
      });
  }

  chooseFault(random: Random, isLeading: boolean): Fault {
    const name = isLeading ? "the leader" : "a follower";
    const { machine } = this.#options;
    return oneOf(random, [
      this.#ended(name, "was killed", random() < 0.2),
      this.#ended(name, "was killed", random() < 0.2),
      this.#ended(name, "was stopped", false),
      this.#frozen(`${name} was frozen`, 0),
      this.#frozen(`${name} was frozen for a long time`, LONG_MS),
      disconnectFault(name, machine, ["log"]),
      disconnectFault(name, machine, ["servers"]),
      disconnectFault(name, machine, machine.wires),
    ]);
  }

  #ended(name: string, how: "was killed" | "was stopped", losesDisk: boolean): Fault {
    let wasBusy = false;
    let ended: Promise<void> | undefined;
    return {
      name: `${name} ${how}${losesDisk ? ", and its disk was lost" : ""}`,
      begin: async () => {
        wasBusy = await this.#isBusy();
        this.#isEnding = true;
        ended = how === "was killed" ? this.engine.kill() : this.#stop();
      },
      end: async () => {
        await ended;
        await this.#load?.stop(0);
        this.#outputs.push(this.engine.output);
        if (losesDisk) rmSync(this.#options.data, { recursive: true });
        await this.start();
        this.beginLoad();
        return wasBusy;
      },
    };
  }

  /** Waits briefly for a request to be in flight on this server. Returns false if there is none. */
  async #isBusy(): Promise<boolean> {
    for (let attempts = 0; attempts < BUSY_ATTEMPTS; attempts++) {
      if ((this.#load?.inFlight ?? 0) > 0) return true;
      await wait(1);
    }
    return false;
  }

  async #stop(): Promise<void> {
    const overdue = setTimeout(() => {
      const text = `${this.name} did not exit within ${STOP_MS_MAX} ms of the stop signal`;
      this.#options.testbed.verifier.report({ kind: "stuck", text });
      void this.engine.kill();
    }, STOP_MS_MAX);
    await this.engine.stop();
    clearTimeout(overdue);
  }

  #frozen(name: string, longerMs: number): Fault {
    let wasBusy = false;
    return {
      name,
      begin: async () => {
        wasBusy = await this.#isBusy();
        this.engine.freeze();
      },
      end: async () => {
        await wait(longerMs);
        this.engine.thaw();
        return wasBusy;
      },
    };
  }
}
