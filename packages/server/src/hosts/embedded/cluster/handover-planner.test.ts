/** Simulates the handovers among random live replicas. `HOLDFAST_SEED` sets the first seed. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import { seededRandom } from "@holdfast/testkit";

import { HandoverPlanner } from "./handover-planner.ts";
import {
  awaitsHandover,
  compareDefinitions,
  definitionsReport,
  recordDefinitions,
} from "./leader-preference.ts";

const FIRST_SEED = Number(process.env["HOLDFAST_SEED"] ?? 0);
const RUNS = 300;
const HANDLERS = ["a", "b", "c", "d"];
/** Far more than the longest possible chain of handovers among five replicas. */
const TERMS_MAX = 60;

/** `isRankOnly` marks a replica of release 0.6.0. */
type Replica = { name: string; handlers: string[]; isRankOnly: boolean };

const definitionsOf = ({ handlers }: Replica) =>
  handlers.length === 0
    ? []
    : [{ name: "shop", handlers: handlers.map((name) => ({ name, kind: "plain" })) }];
const hasMore = (a: Replica, b: Replica) =>
  a.handlers.length > b.handlers.length && b.handlers.every((name) => a.handlers.includes(name));

class Cluster {
  leader;
  stored;
  #planner;
  #now = 0;
  #registered = [];
  #history;
  readonly #tables = {
    deployments: {
      loaded: () => [
        ["id", { url: `${IN_PROCESS_SCHEME}embedded`, manifest: { services: this.#registered } }],
      ],
    },
    events: { log: { position: 0 } },
    documents: { get: () => ({ text: this.#history }) },
  };

  elect(replica: Replica): void {
    const recorded = recordDefinitions(this.#tables, definitionsOf(replica), () => {});
    this.#history = recorded.documents[0].text;
    if (replica.handlers.length > 0) this.#registered = definitionsOf(replica);
    this.#planner = new HandoverPlanner(recorded, this.stored, this.#now);
    this.leader = replica;
    this.stored = { epoch: 1, rank: recorded.rank };
    this.preferredAmong([]);
  }

  compare(replica: Replica) {
    return compareDefinitions(this.#tables, definitionsOf(replica));
  }

  /** Runs one check of the leader, which has the reports of these followers. */
  preferredAmong(followers: Replica[]): Replica | undefined {
    const reports = followers.map((replica) => {
      const comparison = this.compare(replica);
      const { rank, fingerprint } = comparison;
      const report = replica.isRankOnly
        ? { rank, fingerprint }
        : definitionsReport(comparison, this.stored, true);
      return { ...report, name: replica.name, isFit: true, isAvailable: true };
    });
    let [preferred] = reports
      .filter(({ rank }) => rank > this.stored.rank)
      .toSorted((a, b) => b.rank - a.rank);
    if (!this.leader.isRankOnly)
      ({ preferred, plan: this.stored.plan } = this.#planner.decide(reports, this.#now));
    return followers.find(({ name }) => name === preferred?.name);
  }

  isReady(replica: Replica): boolean {
    const comparison = this.compare(replica);
    return replica.isRankOnly
      ? comparison.rank <= this.stored.rank
      : !awaitsHandover(comparison, this.stored);
  }

  /** Runs until the leader stays. Reports arrive in any order, and that of the previous leader arrives last. */
  settle(live: Replica[], random: () => number): void {
    let previous;
    for (let terms = 0; terms < TERMS_MAX; terms++) {
      const followers = live
        .filter((each) => each !== this.leader)
        .map((each) => ({ each, at: each === previous ? 1 : random() }))
        .toSorted((a, b) => a.at - b.at)
        .map(({ each }) => each);
      let next;
      for (let count = 1; count <= followers.length; count++)
        next ??= this.preferredAmong(followers.slice(0, count));
      if (next === undefined) {
        this.#now += 60_000;
        next = this.preferredAmong(followers);
      }
      if (next === undefined) return;
      assert.ok(next.isRankOnly || !hasMore(this.leader, next), "a replica displaced one that covers it");
      previous = this.leader;
      this.elect(next);
    }
    assert.fail("the handovers form a cycle");
  }
}

for (const rankOnlyShare of [0, 0.3])
  it(`handovers end, and all replicas become ready, if ${rankOnlyShare * 100}% of the replicas run release 0.6.0`, () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) {
      const random = seededRandom(seed);
      const pick = (items) => items[Math.floor(random() * items.length)];
      let count = 0;
      const create = (): Replica => ({
        name: `replica-${count++}`,
        handlers: HANDLERS.filter(() => random() < 0.55),
        isRankOnly: random() < rankOnlyShare,
      });
      const cluster = new Cluster();
      let live = Array.from({ length: 2 + Math.floor(random() * 4) }, create);
      // Earlier terms determine the ranks.
      for (let term = 0; term < 4; term++) cluster.elect(pick(live));
      // Each step replaces one replica, and any replica can win an election.
      for (let step = 0; step < 4; step++) {
        const context = `seed ${seed}, step ${step}: ${JSON.stringify(live)}`;
        assert.doesNotThrow(() => cluster.settle(live, random), context);
        for (const replica of live)
          assert.ok(cluster.isReady(replica), `${replica.name} is not ready, ${context}`);
        if (!live.some(({ isRankOnly }) => isRankOnly)) {
          const uncovered = live.filter((each) => !live.some((other) => hasMore(other, each)));
          assert.ok(uncovered.includes(cluster.leader), context);
          assert.equal(
            cluster.stored.rank,
            Math.max(...uncovered.map((each) => cluster.compare(each).rank)),
            context,
          );
        }
        const stopped = pick(live);
        live = [...live.filter((each) => each !== stopped), create()];
        if (stopped === cluster.leader) cluster.elect(pick(live));
      }
    }
  });

it("a covered replica keeps waiting while the leader is about to hand over to the replica that covers it", () => {
  const [old, partial, complete] = [
    ["a", "b"],
    ["a", "c"],
    ["a", "b", "c"],
  ].map((handlers) => ({ name: handlers.join(""), handlers, isRankOnly: false }));
  const cluster = new Cluster();
  cluster.elect(old);
  assert.equal(cluster.preferredAmong([partial, complete]), complete);
  // Otherwise, it would send its events to the old leader, which lacks the subscriber "c".
  assert.equal(cluster.isReady(partial), false);
  cluster.elect(complete);
  assert.equal(cluster.preferredAmong([partial, old]), undefined);
  assert.equal(cluster.isReady(partial), true);
});
