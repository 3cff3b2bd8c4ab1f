import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { runInProcess } from "../testing/run-in-process.ts";

const named = (names: string) => names.split("").map((name) => ({ name, status: "up" }));
const stateWith = ({ servers = "ab", isLeaving = true, isReplicated = true, others = named("ab") }) => ({
  format: 11,
  replicas: 2,
  members: [...others, { name: "c", status: "up", isLeaving }],
  partitions: [{ id: 0, servers: named(servers), holders: ["a", "b"], isReplicated }],
});

/** Runs the command against a server that sends these states in order. `undefined` resets the connection. */
async function removeWith(states: unknown[]) {
  await using server = createServer((req, res) => {
    const state = states.shift();
    if (state === undefined) req.socket.destroy();
    else res.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(state));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return await runInProcess([
    "cluster",
    "remove",
    "c",
    "--admin-url",
    `http://127.0.0.1:${server.address().port}`,
  ]);
}

test("the command waits for the copies and the leadership, also through a failover", async () => {
  const others = [...named("a"), { name: "b", status: "down" }];
  const states = [
    stateWith({}),
    stateWith({ isReplicated: false, others }),
    undefined,
    stateWith({ servers: "cab" }),
    stateWith({}),
  ];
  const { code, stdout, stderr } = await removeWith(states);
  assert.deepEqual([code, states], [0, []]);
  assert.match(stderr, /Waiting for partition 0\. Too few servers are running/);
  assert.match(stdout, /^c can be stopped now/);
});

test("the command fails if the removal is cancelled while it waits", async () => {
  const { code, stdout, stderr } = await removeWith([
    stateWith({}),
    stateWith({ servers: "cab" }),
    stateWith({ isLeaving: false }),
  ]);
  assert.deepEqual([code, stdout], [4, ""]);
  assert.match(stderr, /was cancelled/);
});

test("the command names a leader of an older version as the reason", async () => {
  const { code, stderr } = await removeWith([{ servers: named("a") }]);
  assert.equal(code, 4);
  assert.match(stderr, /runs an older version/);
});

test("the command names the partitions that wait for steps, and suggests a stop once the copies have moved", async () => {
  const waiting = [false, true].map((isReplicated) => stateWith({ servers: "cab", isReplicated }));
  for (const { partitions } of waiting) partitions[0].isWaitingForSteps = true;
  const { code, stderr } = await removeWith([stateWith({}), ...waiting, stateWith({})]);
  assert.equal(code, 0);
  assert.match(stderr, /running steps in partition 0\n.*running steps in partition 0\. To force it, stop c /);
});
