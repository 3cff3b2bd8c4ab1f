import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { it } from "node:test";

import { seededRandom } from "@holdfast/testkit";

import { createCluster, REPLACE_S } from "./testing/reconciler-cluster.ts";

const SEED = Number(process.env.HOLDFAST_SEED ?? 1);

it("a restart of one server or of all moves no data", async (t) => {
  const { servers, events, start, run, settle, copies } = createCluster(t);
  await settle("abcd");
  for (const name of "abcd") {
    servers.delete(name);
    await run(REPLACE_S / 2);
    await start(name);
  }
  servers.clear();
  await run(10 * REPLACE_S);
  for (const name of "abcd") await start(name).then(() => run(1));
  await run(2 * REPLACE_S);
  assert.deepEqual([events, copies()], [[], "222222"]);
});

it("one server loads a partition that has lost all holders, and a second follows after the timeout", async (t) => {
  const { servers, run, settle, holdersOf, copies } = createCluster(t);
  await settle("abcdef");
  for (const name of holdersOf(0)) servers.delete(name);
  await run(10);
  assert.equal(holdersOf(0).length, 1);
  await run(REPLACE_S + 10);
  assert.equal(copies(), "222222");
});

it("another server holds a partition while the processes of its holders fail", async (t) => {
  const { servers, run, settle, holdersOf, copies } = createCluster(t);
  await settle("abcd");
  const holders = holdersOf(0);
  for (const [status, expected] of [
    ["failed", "322222"],
    ["current", "222222"],
  ]) {
    for (const name of holders) servers.get(name).partitions[0].status = status;
    await run(10);
    assert.equal(copies(), expected);
  }
});

for (const ending of ["a holder has recovered", "all servers are replaced"])
  it(`no server loads a partition with a damaged log until ${ending}`, async (t) => {
    const { servers, events, start, run, settle, holdersOf, copies } = createCluster(t);
    await settle("abcd");
    const holders = holdersOf(0);
    for (const name of holders) servers.get(name).partitions[0].status = "log-damaged";
    await run(10);
    assert.deepEqual(events, []);
    if (ending === "all servers are replaced") {
      servers.clear();
      await settle("xy");
    } else {
      for (const name of holders) servers.delete(name);
      await run(10);
      for (const name of servers.keys()) await start(name);
      await run(2 * REPLACE_S);
      assert.equal(copies(), "022222");
      await start(holders[0]);
    }
    await run(2 * REPLACE_S);
    assert.equal(copies(), "222222");
  });

it("an empty server does not load its partition while a running holder reports a damaged log", async (t) => {
  const { servers, run, settle, holdersOf, copies } = createCluster(t);
  await settle("a");
  servers.get("a").partitions[0].status = "log-damaged";
  await run(1);
  await settle("b");
  await run(2 * REPLACE_S);
  assert.deepEqual([holdersOf(0), copies()], [["a"], "122222"]);
});

it("a surplus copy stays if it finds lost entries while it stops", async (t) => {
  const { servers, events, run, settle } = createCluster(t);
  await settle("ab");
  const partitions = [...servers.values()].flatMap((server) => server.partitions);
  for (const each of partitions)
    each.release = () =>
      Object.assign(each, { isHeld: false, status: "log-damaged", whyNotReady: "stopped" });
  await settle("c");
  await run(10);
  assert.ok(partitions.some(({ status }) => status === "log-damaged"));
  assert.deepEqual([events, partitions.filter(({ isHeld }) => !isHeld)], [[], []]);
});

it("a surplus copy stays if its process records a loss, but dies before reporting it", async (t) => {
  const { servers, pathOf, run, settle } = createCluster(t);
  await settle("ab");
  const marked = [];
  for (const [name, { partitions }] of servers)
    for (const each of partitions)
      each.release = () => {
        writeFileSync(join(pathOf(name, each.number), "log-diverged"), "");
        marked.push(Object.assign(each, { isHeld: false, whyNotReady: "stopped" }));
      };
  await settle("c");
  await run(10);
  assert.ok(marked.length > 0 && marked.every(({ isHeld }) => isHeld));
});

it("a stopping last holder waits until another server has the partition", async (t) => {
  const { servers, run, settle, holdersOf } = createCluster(t);
  await settle("abc");
  const [first, last] = holdersOf(0);
  servers.delete(first);
  await run(10);
  servers.get(last).partitions[0].isLeading = true;
  const leaving = servers
    .get(last)
    .reconciler.leave()
    .then(() => holdersOf(0).length);
  await servers.get(last).reconciler.step();
  assert.equal(await Promise.race([leaving, new Promise((resolve) => setTimeout(resolve, 50))]), undefined);
  await run(3);
  assert.equal(await leaving, 2);
});

for (const [reason, names, blocked, cleared] of [
  ["its replacement is behind", "c", { status: "behind" }, { status: "current" }],
  ["it leads", "ab", { isLeading: true }, { isLeading: false }],
  ["it has client connections", "ab", { hasConnections: true }, { hasConnections: false }],
  ["it cannot follow the log", "ab", { whyNotReady: "stuck" }, { whyNotReady: undefined }],
] as const)
  it(`a surplus copy stays while ${reason}`, async (t) => {
    const { servers, events, pathOf, start, run, settle, copies } = createCluster(t);
    await settle("ab");
    await start("c");
    const affected = names.split("").flatMap((name) => servers.get(name).partitions);
    for (const each of affected) Object.assign(each, blocked);
    await run("hasConnections" in blocked ? 900 : 60);
    assert.deepEqual(events, []);
    for (const each of affected) Object.assign(each, cleared);
    await run(10);
    assert.deepEqual([copies(), readdirSync(dirname(pathOf("a", 0))).length], ["222222", 4]);
  });

it("a surplus copy stays if its replacement has just died", async (t) => {
  const { servers, events, start, run, settle } = createCluster(t);
  await settle("ab");
  await (await start("c")).reconciler.step();
  servers.delete("c");
  await run(2 * REPLACE_S);
  assert.deepEqual(events, []);
});

it("a start finishes an interrupted removal", async (t) => {
  const { pathOf, start } = createCluster(t);
  mkdirSync(`${pathOf("a", 3)}.removed`, { recursive: true });
  writeFileSync(join(`${pathOf("a", 3)}.removed`, "checkpoint.db"), "");
  await start("a");
  assert.equal(
    readdirSync(dirname(pathOf("a", 0)))
      .toSorted()
      .join(""),
    "012345",
  );
});

it("an outage of the backend moves nothing, even if one server reconnects first", async (t) => {
  const { memory, servers, events, run, settle } = createCluster(t);
  await settle("abcd");
  memory.isStandbyAway = true;
  await run(3 * REPLACE_S);
  memory.standbyReturns("catches up");
  const late = [...servers].slice(1);
  for (const [name] of late) servers.delete(name);
  await run(12);
  for (const entry of late) servers.set(...entry);
  await run(20);
  assert.deepEqual(events, []);
});

it("running servers restore a purged or damaged membership log", async (t) => {
  const { memory, events, start, run, settle } = createCluster(t);
  await settle("abcd");
  memory.entries.clear();
  await run(20);
  memory.add(Buffer.from("{"));
  await run(20);
  assert.deepEqual([events, (await start("e")).membership.state.members.length], [[], 5]);
});

it("a server on a copy of the backend ignores the original's leaders, and loads everything", async (t) => {
  const original = createCluster(t);
  await original.settle("abc");
  const copy = createCluster(t);
  const restore = () => Object.assign(copy.memory, structuredClone(original.memory));
  restore();
  const { reconciler } = await copy.start("x");
  for (let second = 0; second < 20; second++) {
    if (second === 2) await original.run(20).then(restore);
    await copy.run(1);
    assert.deepEqual(
      reconciler.leaderHints(0).filter(({ name }) => name !== "leader of x"),
      [],
    );
  }
  assert.equal(copy.copies(), "111111");
  assert.equal(original.servers.get("a").reconciler.leaderHints(0).length, 2);
});

it("the highest number of replicas wins", async (t) => {
  const { start, run, settle, copies } = createCluster(t);
  await settle("abc");
  for (const [replicas, expected] of [
    [3, "333333"],
    [2, "222222"],
  ]) {
    await start("d", { replicas });
    await run(10);
    assert.equal(copies(), expected);
  }
});

it(`converges and stays bounded while servers change their names (seed ${SEED})`, async (t) => {
  const { memory, servers, start, run, copies } = createCluster(t);
  const random = seededRandom(SEED);
  for (let step = 0; step < 25; step++) {
    if (servers.size > 2 + 3 * random())
      servers.delete([...servers.keys()][Math.floor(random() * servers.size)]);
    await run(Math.floor(15 * random()));
    await start(`s${step}`);
  }
  await run(2 * REPLACE_S);
  assert.equal(copies(), "222222");
  assert.equal(servers.get("s24").membership.state.members.length, servers.size);
  assert.ok(memory.last > 500 && memory.entries.size <= 128, `${memory.entries.size} of ${memory.last}`);
});

it("two running servers with the same name warn once each, but a restart or a restore causes no warning", async (t) => {
  const { memory, servers, warnings, run, settle } = createCluster(t);
  await settle("ab");
  const backup = structuredClone(memory);
  await settle("a");
  Object.assign(memory, backup);
  await run(10);
  assert.deepEqual(warnings, []);
  servers.set("original", servers.get("a"));
  await settle("a");
  assert.equal(warnings.length, 2);
  for (const warning of warnings) assert.match(warning, /also has the name a\b/);
});
