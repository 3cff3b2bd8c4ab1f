import assert from "node:assert/strict";
import { it } from "node:test";

import { object } from "../../../../engine/src/testing/manifest-builders.ts";
import { Partitions } from "../../../../engine/src/testing/partitions.ts";
import { deadlockEdges, isWaitEdgeCurrent, toDeadlockMember, breakDeadlockRecord } from "./cycles.ts";

/** Two lock holders in different partitions. The first calls the second's key, and `close` adds the opposite wait. */
function deadlock(close: "call" | "attach") {
  const all = new Partitions(2, [object("account", ["pay"])]);
  const addresses = [0, 1].map((partition) => `account/${all.keyIn(partition)}/pay`);
  const [first, second] = addresses.map((address) => all.invoke(address));
  const ids = [first, all.attempt(first).call(addresses[1]).id, second];
  all.at(1).advance(5);
  if (close === "call") ids.push(all.attempt(second).call(addresses[0]).id);
  else all.attempt(second).attach(first);
  all.settle();
  const cycle = ids.map((id) => toDeadlockMember(all.ownerOf(id).tables, all.row(id)));
  const isConfirmed = () =>
    all.worlds.every(({ tables }) => deadlockEdges(cycle).every((edge) => isWaitEdgeCurrent(tables, edge)));
  return { all, ids, cycle, isConfirmed, statuses: () => ids.map((id) => all.row(id).status) };
}

it("fails the call that closed the cycle, wherever the search entered it", () => {
  const { all, ids, cycle, statuses } = deadlock("call");
  const record = breakDeadlockRecord(cycle, all.at(0).tables.settings);
  assert.deepEqual(
    breakDeadlockRecord([...cycle.slice(2), ...cycle.slice(0, 2)], all.at(0).tables.settings),
    record,
  );
  all.at(0).must(record);
  all.settle();
  assert.deepEqual(statuses(), ["running", "queued", "running", "completed"]);
  assert.deepEqual(all.row(ids[3]).result.failure.metadata, [["holdfast.code", "deadlock"]]);
  all.recover();
});

it("fails an attach once, keeps its target, and does not confirm the cycle while the failure is in transit", () => {
  const { all, ids, cycle, isConfirmed, statuses } = deadlock("attach");
  assert.equal(isConfirmed(), true);
  all.at(0).must(breakDeadlockRecord(cycle, all.at(0).tables.settings));
  assert.deepEqual([isConfirmed(), all.row(ids[2]).open.size], [false, 1]);
  assert.equal(
    all.at(0).apply(breakDeadlockRecord(cycle, all.at(0).tables.settings)).outcome.detail.unchanged,
    true,
  );
  all.settle();
  assert.deepEqual([statuses(), all.row(ids[2]).open.size], [["running", "queued", "running"], 0]);
});

it("neither confirms nor breaks a cycle whose lock was released after it was read", () => {
  const { all, ids, cycle, isConfirmed } = deadlock("call");
  all.attempt(ids[0]).return("done");
  assert.equal(isConfirmed(), false);
  assert.equal(
    all.at(0).apply(breakDeadlockRecord(cycle, all.at(0).tables.settings)).outcome.detail.unchanged,
    true,
  );
});

it("releases a cancelled call instead of failing another one", () => {
  const { all, ids, cycle, statuses } = deadlock("call");
  const edges = cycle[0].edges.map((edge) => ({ ...edge, isCancelled: true }));
  all.at(1).must(breakDeadlockRecord(cycle.with(0, { ...cycle[0], edges }), all.at(0).tables.settings));
  all.settle();
  assert.deepEqual([statuses(), all.row(ids[0]).open.size], [["running", "queued", "running", "queued"], 0]);
});
