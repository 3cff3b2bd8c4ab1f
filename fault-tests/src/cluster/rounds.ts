/** Runs rounds of faults under load against three servers that share a log. */
import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";

import { seededRandom, TemporaryDirectory, until } from "@holdfast/testkit";

import { vacuous, type Finding } from "../experiment.ts";
import { get } from "../workload/http.ts";
import { RESTATE_SUFFIX } from "../workload/load.ts";
import { between, oneOf, type Random } from "../workload/random.ts";
import { Testbed } from "../workload/testbed.ts";
import type { Fault, LogSystem } from "./fault.ts";
import { LOG_SYSTEMS } from "./log-system.ts";
import { ClusterMember } from "./member.ts";
import { mountTmpfs, Network } from "./network.ts";

export type RoundsInput = {
  readonly system: keyof typeof LOG_SYSTEMS;
  readonly rounds: number;
  readonly seed: number;
  /** The directory in which the servers' output is saved if a guarantee is violated. */
  readonly outputs: string;
};

const MEMBERS = 3;
const FAULT_MS_MIN = 50;
const FAULT_MS_MAX = 3_000;
/** All invocations are run to completion after this many rounds, and after the last round. */
const SETTLE_EVERY = 10;
const ASK_MS_MAX = 500;
const START_MS_MAX = 180_000;

export async function runRounds(input: RoundsInput, say: (text: string) => void): Promise<Finding> {
  const random = seededRandom(input.seed);
  // Faults use a separate generator, so that a seed produces the same faults regardless of the number of requests.
  const randomOfFaults = seededRandom(input.seed + 1);
  // This experiment simulates no power failures, so a real disk would only slow it down.
  mountTmpfs(tmpdir());
  using directory = new TemporaryDirectory();
  const network = new Network();
  const log = await LOG_SYSTEMS[input.system](network);
  const host = network.addressOn("clients");
  await using testbed = await Testbed.begin({ directory, random, host, hasBothSdks: true });
  const cluster = new Cluster({ network, log, testbed, random: randomOfFaults, directory });
  await cluster.start();
  try {
    for (let round = 1; round <= input.rounds; round++) {
      await cluster.round();
      if (round % SETTLE_EVERY === 0 || round === input.rounds) {
        await cluster.settle();
        say(`${round} rounds, ${testbed.verifier.verified} acknowledgements verified`);
      }
      if (testbed.verifier.violations.length > 0) break;
    }
  } catch (error) {
    testbed.verifier.report({ kind: "stuck", text: String(error) });
  }
  if (testbed.verifier.violations.length > 0) {
    cluster.keepOutputs(input.outputs);
    say(`The server logs are in ${input.outputs}`);
  }
  return cluster.finding();
}

class Cluster {
  readonly #testbed: Testbed;
  readonly #random: Random;
  readonly #log: LogSystem;
  readonly #members: readonly ClusterMember[];
  /** Counts of observed faults and rejected requests. */
  readonly #counts = new Map<string, number>();
  #rounds = 0;
  #faults = 0;
  #longestMs = 0;

  constructor(options: {
    readonly network: Network;
    readonly log: LogSystem;
    readonly testbed: Testbed;
    readonly random: Random;
    readonly directory: TemporaryDirectory;
  }) {
    const { network, log, testbed, random, directory } = options;
    this.#testbed = testbed;
    this.#random = random;
    this.#log = log;
    this.#members = Array.from({ length: MEMBERS }, (_, index) => {
      const name = `s${index + 1}`;
      return new ClusterMember({
        machine: network.machine(name, ["clients", "servers", "log"]),
        testbed,
        data: directory.file(name),
        logUrl: log.url,
        onRefused: ({ status, text }) => {
          const { error = status } = JSON.parse(text) as { readonly error?: string };
          this.#count(`request rejected as ${error}`);
        },
      });
    });
  }

  async start(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.start()));
    // On a busy machine a failover may be in progress, so retry. Registration is idempotent.
    const register = (): Promise<boolean> =>
      this.#testbed.register(this.#anyMember().engine).then(
        () => true,
        () => false,
      );
    await until(register, "a server to register the handlers", { msMax: START_MS_MAX });
    for (const member of this.#members) member.beginLoad();
  }

  /** Injects one fault, or two concurrently, then waits until all servers respond again. */
  async round(): Promise<void> {
    await this.#allRespond();
    const faults = [await this.#chooseFault()];
    if (this.#random() < 0.25) {
      const second = await this.#chooseFault();
      if (second.subject !== faults[0]?.subject) faults.push(second);
    }
    this.#rounds += 1;
    await Promise.all(faults.map(({ fault }) => fault.begin()));
    // Squaring favors short faults, because most interesting events happen early.
    await wait(FAULT_MS_MIN + this.#random() ** 2 * (FAULT_MS_MAX - FAULT_MS_MIN));
    const observed = await Promise.all(faults.map(({ fault }) => fault.end()));
    for (const [index, { fault }] of faults.entries())
      if (observed[index] === true) {
        this.#faults += 1;
        this.#count(fault.name);
      }
    const healedAt = performance.now();
    await this.#allRespond();
    this.#longestMs = Math.max(this.#longestMs, performance.now() - healedAt);
    await this.#testbed.verifier.checkAccepted(this.#anyMember().engine.ingressUrl);
  }

  /** Pauses the load and waits for all invocations to complete. */
  async settle(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.endLoad()));
    await this.#testbed.verifier.settle(this.#anyMember().engine.ingressUrl);
    for (const member of this.#members) member.beginLoad();
  }

  keepOutputs(directory: string): void {
    mkdirSync(directory, { recursive: true });
    for (const member of this.#members) {
      const outputs = member.outputs.join("\n--- next process ---\n");
      writeFileSync(join(directory, `${member.name}.log`), outputs);
    }
  }

  finding(): Finding {
    const { verifier, acknowledgements } = this.#testbed;
    const paths = [...acknowledgements.accepted.map(({ path }) => path), ...acknowledgements.answers.keys()];
    const ofRestate = paths.filter((path) => path.includes(RESTATE_SUFFIX)).length;
    return {
      rounds: this.#rounds,
      faults: this.#faults,
      verified: verifier.verified,
      violations: verifier.violations,
      counts: { ...Object.fromEntries(this.#counts), "acknowledged for Restate's SDK": ofRestate },
      largest: { "s from a fault until all servers responded": Math.ceil(this.#longestMs / 100) / 10 },
      notes: [],
      vacuous: vacuous(
        [this.#faults >= this.#rounds * 0.8, `only ${this.#faults} faults in ${this.#rounds} rounds`],
        [acknowledgements.count > this.#rounds * 10, `only ${acknowledgements.count} acknowledgements`],
        [ofRestate > this.#rounds * 3, `only ${ofRestate} acknowledgements for Restate's SDK`],
      ),
    };
  }

  async #allRespond(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.responds()));
  }

  async #chooseFault(): Promise<{ readonly subject: object; readonly fault: Fault }> {
    if (this.#random() < 0.3) return { subject: this.#log, fault: this.#log.chooseFault(this.#random) };
    const leader = await this.#leader();
    const isLeading = leader !== undefined && this.#random() < 0.6;
    const others = this.#members.filter((member) => member !== leader);
    const member = isLeading
      ? leader
      : (others[between(this.#random, 0, others.length - 1)] ?? this.#anyMember());
    return { subject: member, fault: member.chooseFault(this.#random, isLeading) };
  }

  async #leader(): Promise<ClusterMember | undefined> {
    try {
      const { text } = await get(
        `${this.#anyMember().engine.adminUrl}/cluster`,
        AbortSignal.timeout(ASK_MS_MAX),
      );
      const { servers } = JSON.parse(text) as {
        readonly servers: ReadonlyArray<{ readonly name: string; readonly role: string }>;
      };
      const name = servers.find(({ role }) => role === "leading")?.name ?? "";
      return this.#members.find((member) => name.startsWith(`${member.name}-`));
    } catch {
      return undefined; // The leader is changing.
    }
  }

  #anyMember(): ClusterMember {
    return oneOf(this.#random, this.#members as [ClusterMember, ...ClusterMember[]]);
  }

  #count(what: string): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }
}
