/** Runs rounds of faults under load against three servers whose partitions have shared logs. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { seededRandom, until } from "@holdfast/testkit";

import { byLength, vacuous, type Finding, type RunContext } from "../experiment.ts";
import { between, oneOf, type Random } from "../workload/random.ts";
import { Testbed } from "../workload/testbed.ts";
import { killMoveSource, killMoveTarget, loseAllHolders, untilReplicated } from "./copy-faults.ts";
import type { DatabaseName, Databases } from "./databases.ts";
import { PartitionedMember, PARTITIONS, REPLICAS, WAIT_OPTIONS, POLL } from "./partitioned-member.ts";
import { SharedStorage } from "./shared-storage.ts";
import { restoreDatabase, runCopy, type Installation } from "./snapshot-faults.ts";

const PROGRAM = fileURLToPath(new URL("./handler-program.ts", import.meta.url));
/** The faults repeat in this order. The first twelve include every kind, and the others restart no server. */
const FAULTS = [
  "a leader was killed",
  "a leader was frozen",
  "a server was killed",
  "a follower was killed",
  "a server was frozen",
  "a follower was frozen",
  "all holders of a partition lost their disks",
  "the source of a move was killed",
  "the target of a move was killed",
  "a copy of the database was running",
  "the database was restored",
  "a server lost its disk",
  "a leader was frozen",
  "a leader was killed",
  "a follower was frozen",
  "a leader was killed",
  "a leader was frozen",
  "a follower was killed",
] as const;
/** The rounds before the first one that needs checkpoints. Frequent checkpoints overload two cores that other tests also use. */
const PROCESS_ROUNDS = FAULTS.indexOf("a copy of the database was running");
/** Small enough that every partition writes a checkpoint in most rounds. */
const CHECKPOINT_ENTRIES = 100;
const SETTLE_EVERY = 10;
const FREEZE_MS_MAX = 1_500;

export async function runRounds(scope: RunContext, databases: Databases): Promise<Finding> {
  const { directory, random, say } = scope;
  const rounds = scope.rounds ?? byLength(scope, { short: new Set(FAULTS).size, long: 60 });
  // A short run must also pass on a busy machine, where the minimum would cause constant takeovers.
  const takeOverMs = byLength(scope, { short: 4_000, long: 1_000 });
  await using stack = new AsyncDisposableStack();
  // Faults use a separate generator, so that a seed produces the same faults regardless of the number of requests.
  const randomOfFaults = seededRandom(between(random, 0, 2 ** 30));
  const testbed = stack.use(await Testbed.begin({ directory, random, program: PROGRAM }));
  const storage = await SharedStorage.start(stack, databases, directory.file("object-store"));
  const member = (name: string, database: DatabaseName = "live"): PartitionedMember =>
    stack.use(
      new PartitionedMember({
        name,
        testbed,
        data: directory.file(name),
        storage: storage.optionsFor(database, rounds > PROCESS_ROUNDS ? CHECKPOINT_ENTRIES : undefined),
        takeOverMs,
      }),
    );
  const members = [member("s1"), member("s2"), member("s3")] as const;
  const copy = member("copy", "snapshot");
  const spare = member("spare");
  const cluster = new Cluster({ members, copy, spare, storage, testbed }, randomOfFaults);
  const { verifier, acknowledgements } = testbed;
  let round = 0;
  try {
    await cluster.start();
    const startedAt = performance.now();
    while (round < rounds && verifier.violations.length === 0) {
      if (round === PROCESS_ROUNDS) await storage.untilTrimmed();
      const fault = FAULTS[round++ % FAULTS.length] ?? FAULTS[0];
      say(`Round ${round}: ${fault}`);
      await cluster.round(fault);
      if (round % SETTLE_EVERY !== 0 && round !== rounds) continue;
      await cluster.settle();
      const seconds = ((performance.now() - startedAt) / round / 1_000).toFixed(1);
      say(`${round} rounds of ${seconds} s each, ${verifier.verified} acknowledgements verified`);
    }
  } catch (error) {
    verifier.report({ kind: "stuck", text: String(error) });
  }
  if (verifier.violations.length > 0) {
    const outputs = mkdtempSync(join(tmpdir(), "holdfast-partitions-"));
    for (const { name, output } of [...members, copy, spare])
      writeFileSync(join(outputs, `${name}.log`), output);
    say(`The server logs are in ${outputs}`);
  }
  const moves = members.reduce((sum, { output }) => sum + output.split('"rebalancing"').length - 1, 0);
  const { faults, counts, evenSpreads } = cluster;
  return {
    rounds: round,
    faults,
    verified: verifier.verified,
    violations: verifier.violations,
    counts: { ...counts, "leaders moved by rebalancing": moves, "even spreads observed": evenSpreads },
    notes: [],
    vacuous: vacuous(
      [faults >= round * 0.8, `only ${faults} faults in ${round} rounds`],
      [acknowledgements.count > round * 10, `only ${acknowledgements.count} acknowledgements`],
      [moves > 0, "no leader was moved by rebalancing"],
      [evenSpreads > 0, "the machine was too busy for all servers to be fit to lead"],
    ),
  };
}

class Cluster {
  readonly counts: Record<string, number> = {};
  faults = 0;
  evenSpreads = 0;
  readonly #installation: Installation;
  readonly #members: Installation["members"];
  readonly #testbed: Testbed;
  readonly #random: Random;

  constructor(installation: Installation, random: Random) {
    this.#installation = installation;
    this.#members = installation.members;
    this.#testbed = installation.testbed;
    this.#random = random;
  }

  async start(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.start()));
    // A leader may be changing, so retry. Registration is idempotent.
    const register = (): Promise<boolean> =>
      this.#testbed.register(this.#any().engine).then(
        () => true,
        () => false,
      );
    await until(register, "a server to register the handlers", POLL);
    for (const member of this.#members) member.beginLoad();
    await this.#allRespond();
  }

  /** The next round does not wait for the leaders to be rebalanced, so faults also hit handovers. */
  async round(fault: (typeof FAULTS)[number]): Promise<void> {
    const partition = between(this.#random, 0, PARTITIONS - 1);
    const [leader, follower] = await this.#copiesOf(partition);
    const others = this.#members.filter((member) => member !== leader);
    await until(() => this.#members.some(({ isBusy }) => isBusy), "a request to be in flight", {
      ...WAIT_OPTIONS,
      pauseMs: 1,
    });
    if (fault === "a leader was killed") await leader.killPartition(partition);
    else if (fault === "a follower was killed") await follower.killPartition(partition);
    else if (fault === "all holders of a partition lost their disks")
      await loseAllHolders(this.#installation, partition);
    else if (fault === "the source of a move was killed") await killMoveSource(this.#installation);
    else if (fault === "the target of a move was killed")
      await killMoveTarget(this.#installation, this.#random);
    else if (fault === "a copy of the database was running") await runCopy(this.#installation);
    else if (fault === "the database was restored") await restoreDatabase(this.#installation);
    else if (fault === "a server was killed" || fault === "a server lost its disk") {
      await leader.kill({ losesDisk: fault === "a server lost its disk" });
      await leader.start();
      leader.beginLoad();
    } else if (fault === "a follower was frozen") {
      follower.signal("SIGSTOP", partition);
      await wait(this.#random() * FREEZE_MS_MAX);
      follower.signal("SIGCONT", partition);
    } else {
      const frozen = fault === "a leader was frozen" ? partition : undefined;
      leader.signal("SIGSTOP", frozen);
      // The old leader resumes only when another server has replaced it and is serving callers.
      await this.#untilLedBy(partition, others);
      await Promise.any(others.map((member) => member.responds()));
      await leader.resume(frozen);
    }
    this.faults += 1;
    this.counts[fault] = (this.counts[fault] ?? 0) + 1;
    await this.#allRespond();
    await this.#testbed.verifier.checkAccepted(this.#any().engine.ingressUrl);
  }

  /** Waits under load until the leaders and copies are evenly spread. Then pauses the load, and waits for all invocations. */
  async settle(): Promise<void> {
    await untilReplicated(this.#members);
    const isSettled = async (): Promise<boolean> => {
      const partitions = await this.#any().partitions();
      // An unfit server gets no partitions for several minutes.
      if (partitions.some(({ servers }) => servers.some(({ unfit }) => unfit !== undefined))) return true;
      const isEven = this.#members.every(
        (member) =>
          partitions.filter(({ servers }) => member.hasName(servers[0]?.name)).length ===
            PARTITIONS / this.#members.length &&
          partitions.filter(({ id }) => member.hasCopy(id)).length ===
            (PARTITIONS * REPLICAS) / this.#members.length,
      );
      if (isEven) this.evenSpreads += 1;
      return isEven;
    };
    await until(isSettled, "the leaders and copies to be evenly spread", POLL);
    await Promise.all(this.#members.map((member) => member.endLoad()));
    await this.#testbed.verifier.settle(this.#any().engine.ingressUrl);
    for (const member of this.#members) member.beginLoad();
  }

  /** Waits until the partition has a leader and an assigned follower, and returns them. */
  #copiesOf(partition: number): Promise<readonly [PartitionedMember, PartitionedMember]> {
    const find = async (): Promise<readonly [PartitionedMember, PartitionedMember] | undefined> => {
      const { servers = [], holders = [] } = (await this.#members[0].partitions())[partition] ?? {};
      const [leader, follower] = servers
        .filter(({ name, role }) => role === "leading" || holders.includes(name))
        .map(({ name }) => this.#members.find((member) => member.hasName(name)));
      return leader && follower && [leader, follower];
    };
    return until(find, `a leader and a follower of partition ${partition}`, POLL);
  }

  /** Waits until one of `members` leads the partition. Only those members are asked. */
  async #untilLedBy(partition: number, members: readonly PartitionedMember[]): Promise<void> {
    const isLed = async (): Promise<boolean> => {
      const name = (await members[0]?.partitions())?.[partition]?.servers[0]?.name;
      return members.some((member) => member.hasName(name));
    };
    await until(isLed, `a leader of partition ${partition}`, POLL);
  }

  async #allRespond(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.responds()));
  }

  #any(): PartitionedMember {
    return oneOf(this.#random, this.#members);
  }
}
