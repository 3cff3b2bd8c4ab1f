import assert from "node:assert/strict";
import { it } from "node:test";

import type { Clock } from "../base/clock.ts";
import { planLeaderMoves, LeaderMoveDebounce } from "./leader-balance.ts";

/** Each letter of `leaders` is the server that leads one partition. */
function movesOf(leaders: string, candidates: string, leaving?: string): string {
  const moves = planLeaderMoves({ leaders: leaders.split(""), candidates: candidates.split(""), leaving });
  return [...moves].map(([partition, to]) => `${partition}${to}`).join(" ");
}

it("spreads the leaders with the fewest moves, and moves partition 0 last", () => {
  assert.equal(movesOf("aaaaaa", "cba"), "5b 4c 3b 2c");
  assert.equal(movesOf("aaaabb", "abc"), "3c 2c");
  assert.equal(movesOf("abab", "abc"), "2c");
  assert.equal(movesOf("abcab", "abc"), "");
});

it("moves nothing to a server that is not a candidate", () => {
  assert.equal(movesOf("aaaaab", "a"), "");
});

it("moves all partitions of a leaving server, if there is another one", () => {
  assert.equal(movesOf("aabbcc", "abc", "a"), "1b 0c");
  assert.equal(movesOf("aa", "a", "a"), "");
});

it("reaches an even spread and stays there, in whichever order the planned moves happen", () => {
  const candidates = ["a", "b", "c"];
  for (let start = 0; start < 3 ** 6; start++) {
    const leaders = Array.from({ length: 6 }, (_, at) => candidates[Math.floor(start / 3 ** at) % 3]);
    for (let left = planLeaderMoves({ leaders, candidates }).size; left > 0; left--) {
      const moves = [...planLeaderMoves({ leaders, candidates })];
      assert.equal(moves.length, left);
      const [partition, to] = moves[start % left];
      leaders[partition] = to;
    }
    assert.equal(leaders.map(String).toSorted().join(""), "aabbcc");
  }
});

it("a move is due only when its successor has stayed the same", () => {
  let now = 0;
  const move = new LeaderMoveDebounce({ elapsed: () => now } as Clock, 100);
  const dueAt = (ms: number, to?: string) => {
    now = ms;
    return move.due(to);
  };
  assert.deepEqual(
    [
      dueAt(500, "b"),
      dueAt(599, "b"),
      dueAt(600),
      dueAt(601, "b"),
      dueAt(650, "c"),
      dueAt(749, "c"),
      dueAt(750, "c"),
    ],
    [undefined, undefined, undefined, undefined, undefined, undefined, "c"],
  );
});
