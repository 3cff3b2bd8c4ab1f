import assert from "node:assert/strict";
import { it } from "node:test";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { systemClock } from "../../base/clock.ts";
import { toClusterAssignment } from "../../cluster/copy-rules.ts";
import { recordRemoval } from "../../cluster/server-removal.ts";
import { createCluster, REPLACE_S } from "./testing/reconciler-cluster.ts";

const stateOf = ({ servers }) => servers.get("a").membership.state;

/** Appends the newest state again, as `change` returns it. */
async function appendChanged({ memory }, change): Promise<void> {
  const store = new MemoryEntryStore(memory);
  const [{ position, bytes }] = await store.read((await store.range()).last);
  await store.put(
    position + 1,
    Buffer.from(JSON.stringify(change(JSON.parse(Buffer.from(bytes).toString())))),
  );
}

it("a leaving server keeps each copy until its replacement is current, and is forgotten after its stop", async (t) => {
  const cluster = createCluster(t);
  const { servers, run, settle, copies, remove, heldBy } = cluster;
  await settle("abc");
  const loading = ["a", "b"].flatMap((name) => servers.get(name).partitions.filter(({ isHeld }) => !isHeld));
  for (const each of loading) each.status = "behind";
  await remove("c");
  await run(2 * REPLACE_S);
  assert.equal(heldBy("c"), 4);
  assert.equal(toClusterAssignment(stateOf(cluster)).replicated.filter(Boolean).length, 2);
  for (const each of loading) each.status = "current";
  await run(10);
  assert.deepEqual([heldBy("c"), copies()], [0, "222222"]);
  assert.ok(toClusterAssignment(stateOf(cluster)).replicated.every(Boolean));
  servers.delete("c");
  await run(REPLACE_S + 10);
  assert.deepEqual([stateOf(cluster).members.length, stateOf(cluster).leaving], [2, undefined]);
  await assert.rejects(remove("c"), { code: "server-not-found" });
});

it("a removal outlasts a restart of all servers and the arrival of a new one, until it is cancelled", async (t) => {
  const { servers, start, run, settle, copies, remove, heldBy } = createCluster(t);
  await settle("abc");
  await remove("c");
  servers.clear();
  for (const name of "ab") await start(name);
  await run(20);
  for (const name of "dc") await start(name);
  await run(10);
  assert.deepEqual([heldBy("c"), copies()], [0, "222222"]);
  await remove("c", false);
  await run(10);
  assert.deepEqual([heldBy("c"), copies()], [3, "222222"]);
});

it("the copies of a dead server are replaced without the timeout", async (t) => {
  const { servers, run, settle, copies, remove } = createCluster(t);
  await settle("abc");
  servers.delete("c");
  await run(10);
  assert.notEqual(copies(), "222222");
  await remove("c");
  await run(5);
  assert.equal(copies(), "222222");
});

it("concurrent and repeated requests leave enough running servers", async (t) => {
  const cluster = createCluster(t);
  const { servers, run, settle, remove } = cluster;
  await settle("abcde");
  servers.delete("e");
  await run(20);
  const results = await Promise.allSettled(["b", "b", "c", "d"].map((name) => remove(name)));
  const [rejected, ...others] = results.filter(({ status }) => status === "rejected");
  assert.deepEqual([rejected.reason.code, others], ["removal-blocked", []]);
  assert.match(rejected.reason.message, /needs 2 copies, but only 1 .* after the removal of b, [cd]/);
  await run(1);
  assert.equal(stateOf(cluster).leaving.length, 2);
});

it("a removal is audited once before it is stored, unless it is rejected or changes nothing", async (t) => {
  const cluster = createCluster(t);
  const { run, settle, remove } = cluster;
  await settle("abc");
  await assert.rejects(remove("c", true, () => Promise.reject(new Error("the leader has failed"))));
  await run(1);
  assert.equal(stateOf(cluster).leaving, undefined);
  let entries = 0;
  // The heartbeats take the position of the first append.
  const audit = () => (entries++, run(5));
  await remove("c", true, audit);
  await remove("c", true, audit);
  await assert.rejects(remove("b", true, audit), { code: "removal-blocked" });
  await run(1);
  assert.deepEqual([entries, stateOf(cluster).leaving], [1, ["c"]]);
});

it("a leaving server holds copies again while too few others remain", async (t) => {
  const { servers, start, run, settle, copies, remove, heldBy } = createCluster(t);
  await settle("abc");
  await remove("c");
  await run(10);
  servers.delete("b");
  await run(REPLACE_S + 20);
  assert.deepEqual([heldBy("c"), copies()], [6, "222222"]);
  await start("d");
  await run(10);
  assert.deepEqual([heldBy("c"), copies()], [0, "222222"]);
});

it("a member of release 0.6.0 blocks a removal only while it runs", async (t) => {
  const cluster = createCluster(t);
  await cluster.settle("abc");
  const older = {
    name: "old",
    run: "1",
    beat: 1,
    replicas: 2,
    copies: {},
    isCoolingDown: false,
    isDown: false,
  };
  await appendChanged(cluster, (state) => ({ ...state, members: [...state.members, older] }));
  await assert.rejects(cluster.remove("c"), { code: "removal-blocked", message: /old runs release 0\.6\.0/ });
  await cluster.run(20);
  await cluster.remove("old");
});

it("a request fails if the membership log is unreachable", async () => {
  const deps = {
    clock: systemClock,
    own: "a",
    openMembershipLog: () => Promise.reject(new Error("no route")),
  };
  await assert.rejects(recordRemoval(deps, { name: "b", isLeaving: true }), {
    code: "membership-unavailable",
    message: /no route/,
  });
});

it("the hint suggests fewer copies only if an allowed number would permit the removal", async () => {
  for (const [names, replicas, hint] of [
    ["ab", 2, /^Start another server first\. /],
    ["ab", 3, /^Start another server first\. /],
    ["abc", 3, /lower cluster\.replicas to 2/],
  ]) {
    const members = names.split("").map((name) => ({
      name,
      run: name,
      beat: 1,
      replicas,
      copies: {},
      version: "0.7.0",
      isDown: false,
      isCoolingDown: false,
    }));
    const bytes = Buffer.from(JSON.stringify({ cluster: "c", replicas, members, holders: [] }));
    const store = new MemoryEntryStore(new EntryMemory());
    await store.put(1, bytes);
    const deps = { clock: systemClock, own: "a", openMembershipLog: async () => store };
    await assert.rejects(recordRemoval(deps, { name: "b", isLeaving: true }), {
      code: "removal-blocked",
      hint,
    });
  }
});
