import assert from "node:assert/strict";
import { it } from "node:test";

import { seededRandom } from "@holdfast/testkit";

import { assignCopies, balancePreferredLeaders } from "./copy-assignment.ts";

const SEED = Number(process.env.HOLDFAST_SEED ?? 1);

function assign(previous, servers, replicas, stored = previous) {
  return assignCopies({ previous, servers, replicas, hasCopy: (name, at) => stored[at].includes(name) });
}
const empty = (length) => Array.from({ length }, () => []);
const counts = (servers, names) => servers.map((server) => names.filter((name) => name === server).length);
const added = (before, after) =>
  after.flatMap((list, at) => list.filter((name) => !before[at].includes(name)));

it("each of six servers holds two of six partitions, and leads one", () => {
  const servers = "fbdace".split("");
  const holders = servers.reduce((before, _, at) => assign(before, servers.slice(0, at + 1), 2), empty(6));
  assert.deepEqual(counts(servers, holders.flat()), [2, 2, 2, 2, 2, 2]);
  assert.deepEqual(
    counts(
      servers,
      holders.map(([first]) => first),
    ),
    [1, 1, 1, 1, 1, 1],
  );
  assert.deepEqual(added(holders, assign(empty(6), servers, 2, holders)), []);
});

it("moves leaders along a chain if no direct move helps", () => {
  const holders = balancePreferredLeaders([["a", "b"], ["a", "b"], ["b", "c"], []]);
  assert.deepEqual(
    holders.map(([first]) => first),
    ["a", "b", "c", undefined],
  );
});

it(`stays balanced and stable, with few moves, while servers join and leave (seed ${SEED})`, () => {
  const random = seededRandom(SEED);
  const below = (limit) => Math.floor(random() * limit);
  for (let round = 0; round < 60; round++) {
    const replicas = 2 + below(3);
    let holders = empty(2 + below(round % 4 === 0 ? 63 : 10));
    const servers = [];
    for (let step = 0; step < 25; step++) {
      const left = servers.length > 1 && random() < 0.4 ? servers.splice(below(servers.length), 1) : [];
      if (left.length === 0) servers.push(`${below(1_000)}-${step}`);
      const next = assign(holders, servers, replicas);
      const context = JSON.stringify({ holders, servers, next });
      const size = Math.min(replicas, servers.length);
      for (const list of next)
        assert.deepEqual([list.length, servers.filter((name) => list.includes(name)).length], [size, size]);
      for (const names of [next.flat(), next.map(([first]) => first)])
        assert.ok(Math.max(...counts(servers, names)) - Math.min(...counts(servers, names)) <= 1, context);
      assert.deepEqual(assign(holders, servers.toReversed(), replicas), next);
      assert.deepEqual(assign(next, servers, replicas), next);
      const moves = added(holders, next);
      if (left.length === 0)
        assert.ok(
          moves.every((name) => name === servers.at(-1)),
          context,
        );
      // A server that shared the lost partitions can get its part only from a third one.
      else assert.ok(moves.length <= 2 * counts(left, holders.flat())[0], context);
      holders = next;
    }
  }
});
