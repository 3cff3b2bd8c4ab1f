import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import {
  EngineProcess,
  isRunning,
  killProcess,
  needsPosix,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { z } from "zod";

import { commandsWith } from "./testing/command-harness.ts";
import { partitionedServer } from "./testing/partitioned-server.ts";

const { run } = commandsWith();

const counter = object("counter", {
  add: async (ctx, amount: number) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + amount;
    ctx.state.set("total", total);
    return total;
  },
});
const awakeables: string[] = [];
const order = workflow("order", async (ctx, keys: string[]) => {
  for (const key of keys) await ctx.call(counter.add, key, 1);
  return ctx.key;
});
const approval = workflow("approval", { promises: { go: z.string() } }, async (ctx) => {
  const awakeable = ctx.awakeable<string>();
  awakeables.push(awakeable.id);
  return [await awakeable.promise, await ctx.promise("go")];
});
const plain = service("plain", { id: async (ctx) => ctx.invocationId });
const SERVICES = [counter, order, approval, plain];

/** Sends a request over a new connection, so that consecutive requests arrive at different partitions. */
async function post({ ingressUrl }, path: string, body?: unknown, headers = {}) {
  const response = await fetch(ingressUrl + path, {
    method: "POST",
    headers: { connection: "close", "content-type": "application/json", ...headers },
    body: JSON.stringify(body ?? null),
  });
  assert.ok(response.ok, `${path}: ${response.status} ${await response.clone().text()}`);
  return await response.json();
}

test("every request reaches its owner, whichever partition receives it", async (t) => {
  const { server, keyIn, partitionOf } = await partitionedServer(t, SERVICES, {
    "ingress.auth": "token",
    "ingress.tokens": `shop=${hash("sha256", "s".repeat(32))}`,
  });
  const authorization = `Bearer ${"s".repeat(32)}`;
  const send = (path: string, body?: unknown, headers = {}) =>
    post(server, path, body, { authorization, ...headers });
  const keys = [0, 1, 2].map((partition) => keyIn(partition));
  const ids = new Set();
  for (const round of [1, 2, 3]) {
    assert.equal(await send(`/counter/${keys[1]}/add`, 1), round);
    ids.add(await send("/plain/id", null, { "idempotency-key": "once" }));
  }
  assert.equal(ids.size, 1);
  assert.equal(await send("/order/first/run", keys), "first");
  assert.equal(await send(`/counter/${keys[1]}/add`, 0), 4);
  for (const key of keys) {
    const target = { target: "workflow", workflowName: "approval", workflowKey: key };
    const { invocationId } = await send("/restate/lookup", target);
    assert.equal((await send(`/approval/${key}/run/send`)).invocationId, invocationId);
    await send(`/restate/awakeables/${await until(() => awakeables.pop())}/resolve`, "yes");
    await send(`/restate/promises/approval/${key}/go/resolve`, "now");
    assert.deepEqual(await send("/restate/attach", target), ["yes", "now"]);
    const output = await fetch(`${server.ingressUrl}/restate/output/${invocationId}`, {
      headers: { authorization },
    });
    assert.deepEqual(await output.json(), ["yes", "now"]);
  }
  const used = new Set();
  await until(async () => {
    const response = await fetch(`${server.ingressUrl}/plain/id/send`, {
      method: "POST",
      headers: { authorization },
    });
    return used.add(partitionOf((await response.json()).invocationId)).size === 3;
  });
});

test(
  "calls across partitions take effect once while partitions and the supervisor are killed",
  { skip: needsPosix("signals between processes") },
  async (t) => {
    const { server, start, keyIn } = await partitionedServer(t, SERVICES);
    const keys = [0, 1, 2].map((partition) => keyIn(partition));
    const names = Array.from({ length: 30 }, (_, number) => `o${number}`);
    const calls = [...keys, ...keys, ...keys];
    for (const [round, pid] of [server.partitionPids[1], server.partitionPids[0], server.pid].entries()) {
      await Promise.all(
        names
          .slice(10 * round, 10 * round + 10)
          .map((name) => post(server, `/order/${name}/run/send`, calls)),
      );
      killProcess(pid, "SIGKILL");
      if (pid !== server.pid)
        await until(() => server.output.includes(`Partition ${1 - round} is ready again`));
    }
    await until(() => !isRunning(server.partitionPids[2]));
    const { server: next } = await start();
    for (const workflowKey of names)
      await post(next, "/restate/attach", { target: "workflow", workflowName: "order", workflowKey });
    for (const key of keys) assert.equal(await post(next, `/counter/${key}/add`, 0), 90);
    assert.deepEqual(await next.stop(), { code: 0, signal: null });
    assert.deepEqual(next.partitionPids.filter(isRunning), []);
  },
);

test(
  "a frozen process is replaced, and the request that was forwarded to it completes",
  { skip: needsPosix("signals between processes") },
  async (t) => {
    const { server, keyIn } = await partitionedServer(t, SERVICES, { "partitions.count": 2 });
    const [responsive, frozen] = server.partitionPids;
    t.after(() => isRunning(frozen) && killProcess(frozen, "SIGKILL"));
    killProcess(frozen, "SIGSTOP");
    // At most one of the two connections is passed to the frozen process.
    const totals = await Promise.all([1, 2].map(() => post(server, `/counter/${keyIn(1)}/add`, 1)));
    assert.deepEqual(new Set(totals), new Set([1, 2]));
    await until(() => server.output.includes("Partition 1 has not responded for 15 seconds"));
    assert.deepEqual([isRunning(responsive), isRunning(frozen)], [true, false]);
  },
);

test("the serve command does not load the supervisor in advance", () => {
  const script = `import { registerHooks } from "node:module";
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });
    await import(${JSON.stringify(import.meta.resolve("./commands/serve.ts"))});`;
  const loaded = execFileSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
  assert.deepEqual(loaded.match(/(?<=\/server\/src\/hosts\/supervisor\/).*/g), ["partition-start-error.ts"]);
});

test("a server does not start on data with another layout", async (t) => {
  const { server, start, data } = await partitionedServer(t, SERVICES, { "partitions.count": 2 });
  await assert.rejects(start(), ({ output }) => output.includes("directory-locked"));
  await server.stop();
  for (const count of [1, 3])
    await assert.rejects(start({ "partitions.count": count }), ({ output }) =>
      output.includes("has 2 partitions"),
    );
  await assert.rejects(EngineProcess.start({ data: join(data, "partitions-1", "1") }), ({ output }) =>
    output.includes("is partition 1 of 2"),
  );
  using other = new TemporaryDirectory();
  await (await EngineProcess.start({ data: other.path })).stop();
  await assert.rejects(
    EngineProcess.start({ data: other.path, settings: { "partitions.count": 2 } }),
    ({ output }) => output.includes("has 1 partition"),
  );
  rmSync(join(data, "partitions-1", "1"), { recursive: true });
  assert.match(
    (await run("doctor", data)).stdout,
    /holdfast doctor\. Always restore all partitions together/,
  );
  cpSync(other.path, join(data, "partitions-1", "1"), { recursive: true });
  await assert.rejects(start(), ({ output }) => output.includes("Partition 1: The data has one partition"));
});
