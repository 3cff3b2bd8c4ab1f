/** A delayed or queued call never starts on a new deployment with which it is incompatible. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { object, serve, TerminalError } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { adminRequests, sendTo } from "./testing/admin-requests.ts";
import { servePartitions } from "./testing/partitions.ts";

const requireCurrency = (input) => {
  if (input.currency === undefined) throw new TerminalError("no currency");
};

const readCurrency = (input) => input.currency.code;

async function world(t) {
  const effects: string[] = [];
  /** Without `validate`, the version has no handler `pay`. */
  const wallet = (version: string, validate?) =>
    object("wallet", {
      hold: async (ctx) => ctx.state.set("state", await ctx.signal("go")),
      note: (ctx) => ctx.run("note", () => void effects.push(`note ${version}`)),
      ...(validate && {
        pay: async (ctx, input) => {
          ctx.state.set("version", version);
          await validate(input, ctx);
          await ctx.run("pay", () => void effects.push(`pay ${version}`));
        },
      }),
    });
  const partitions = await servePartitions(t, [wallet("v1", () => {})], { "partitions.count": 2 });
  const { ok } = adminRequests(partitions.adminUrl);
  const engine = () => partitions.servers[1].engine;
  const rowOf = (id: string) => engine().tables.invocations.get(id);
  const url = `${partitions.ingressUrls[0]}/wallet/${partitions.keyIn(1)}`;
  const send = (handler: string, input = {}) => sendTo(`${url}/${handler}`, input);
  const holder = await send("hold");
  const first = rowOf(holder).deployment;
  const deploy = async (version: string, validate?, checkCalls = true) => {
    const handlers = await serve({ services: [wallet(version, validate)], port: await freePort(), log() {} });
    t.after(() => handlers.close());
    await ok("POST", "/deployments", {
      url: handlers.url,
      breaking: true,
      ...(checkCalls && { checkCalls }),
    });
  };
  const result = { kind: "value", value: new TextEncoder().encode('"legacy"') };
  const unlock = (id = holder) => engine().propose({ kind: "signal", id, name: "go", result, cause: "" });
  const reaches = (id: string, status: string) => until(() => rowOf(id).status === status);
  // Requesting this list waits for the background checks.
  const checked = () => ok("GET", "/deployments/unserved");
  return {
    ...partitions,
    ok,
    url,
    engine,
    effects,
    rowOf,
    send,
    holder,
    first,
    deploy,
    unlock,
    reaches,
    checked,
  };
}

it("only the incompatible calls of a queue stay on their deployment, also after two releases", async (t) => {
  const { send, deploy, unlock, reaches, effects } = await world(t);
  await send("pay");
  const last = await send("pay", { currency: "EUR" });
  for (const version of ["v2", "v3"]) await deploy(version, requireCurrency);
  await unlock();
  await reaches(last, "completed");
  assert.deepEqual(effects, ["pay v1", "pay v3"]);
});

it("a call to a removed handler runs on its deployment, and does not block its key", async (t) => {
  const { send, deploy, unlock, reaches, effects } = await world(t);
  await send("pay");
  await deploy("v2");
  await unlock();
  await reaches(await send("note"), "completed");
  assert.deepEqual(effects, ["pay v1", "note v2"]);
});

it("without a check, a call runs once, and a call to a removed handler stays on its deployment", async (t) => {
  const { send, deploy, unlock, reaches, effects, checked } = await world(t);
  const id = await send("pay");
  await deploy("v2", () => effects.push("outside v2"), false);
  await checked();
  await unlock();
  await reaches(id, "completed");
  assert.deepEqual(effects.splice(0), ["outside v2", "pay v2"]);
  const holder = await send("hold");
  const removed = await send("pay");
  await deploy("v3", undefined, false);
  await checked();
  await unlock(holder);
  await reaches(removed, "completed");
  assert.deepEqual(effects, ["outside v2", "pay v2"]);
});

for (const restarts of [false, true]) {
  it(`a compatible call is replayed once ${restarts ? "more at its start, but not after a server restart" : "if its state does not change"}`, async (t) => {
    const { send, deploy, reaches, checked, ok, holder, stop, start } = await world(t);
    const id = await send("pay");
    let runs = 0;
    await deploy("v2", () => (runs += 1));
    await checked();
    if (restarts) {
      await stop(1);
      await start(1);
      await checked();
    }
    assert.equal(runs, 1);
    await ok("POST", `/invocations/${holder}/kill`, {});
    await reaches(id, "completed");
    assert.equal(runs, restarts ? 3 : 2);
  });
}

it("an incompatible delayed call keeps its deployment from draining, and can move to a fixed release", async (t) => {
  const { url, ok, deploy, unlock, reaches, holder, checked, first, rowOf } = await world(t);
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  const { invocationId: id } = await (await fetch(`${url}/pay/send?delay=1d`, init)).json();
  await unlock();
  await reaches(holder, "completed");
  await deploy("v2", requireCurrency);
  await checked();
  const { status, activeInvocations } = await ok("GET", `/deployments/${first}`);
  assert.deepEqual([status, activeInvocations], ["draining", 1]);
  await deploy("v3", () => {});
  await ok("POST", `/invocations/${id}/move`, {});
  assert.notEqual(rowOf(id).deployment, first);
  assert.equal(rowOf(id).status, "scheduled");
});

for (const restarts of [false, true]) {
  it(`a call is checked against the state at its start${restarts ? ", also after a server restart" : ""}`, async (t) => {
    const { send, deploy, unlock, reaches, effects, checked, rowOf, stop, start } = await world(t);
    const id = await send("pay");
    await deploy(
      "v2",
      async (input, ctx) => (await ctx.state.get("state")) === "legacy" && requireCurrency(input),
    );
    if (restarts) {
      await stop(1);
      await start(1);
    }
    await checked();
    assert.equal(rowOf(id).deployment, undefined);
    await unlock();
    await reaches(id, "completed");
    assert.deepEqual(effects, ["pay v1"]);
  });
}

/** Returns a world with an incompatible call that has paused, because its deployment is down. */
async function worldWithPausedCall(t) {
  const created = await world(t);
  const { send, deploy, reaches, handlers, holder, ok } = created;
  const id = await send("pay");
  await handlers.close();
  await deploy("v2", readCurrency);
  await ok("POST", `/invocations/${holder}/kill`, {});
  await reaches(id, "paused");
  return { ...created, id };
}

it("an incompatible call whose deployment is down pauses before it has any effect", async (t) => {
  const { id, deploy, reaches, effects, rowOf, ok } = await worldWithPausedCall(t);
  assert.deepEqual([rowOf(id).commandCount, rowOf(id).lastFailure.code], [1, "incompatible-code"]);
  await deploy("v3", () => {});
  await ok("POST", `/invocations/${id}/move`, { resume: true });
  await reaches(id, "completed");
  assert.deepEqual(effects, ["pay v3"]);
});

it("a signal that arrives during the check reaches the call", async (t) => {
  const { send, deploy, unlock, reaches, effects, checked, engine } = await world(t);
  const id = await send("pay");
  let onRun = async () => {};
  await deploy("v2", async (_input, ctx) => [await onRun(), await ctx.signal("go")]);
  await checked();
  let sent;
  onRun = () =>
    (sent ??= engine().propose({ kind: "signal", id, name: "go", result: { kind: "void" }, cause: "" }));
  await unlock();
  await reaches(id, "completed");
  assert.deepEqual(effects, ["pay v2"]);
});

it("a call that paused before it started can be cancelled without running", async (t) => {
  const { id, ok, reaches, rowOf } = await worldWithPausedCall(t);
  await ok("POST", `/invocations/${id}/cancel`, {});
  await reaches(id, "completed");
  assert.deepEqual([rowOf(id).attempt, rowOf(id).commandCount], [1, 1]);
});

it("a resumed call that has not started is checked again, on the latest deployment", async (t) => {
  const { id, ok, reaches, rowOf, deploy, effects } = await worldWithPausedCall(t);
  await ok("POST", `/invocations/${id}/resume`, {});
  await reaches(id, "paused");
  assert.deepEqual([rowOf(id).attempt, rowOf(id).commandCount], [2, 1]);
  await deploy("v3", () => {});
  await ok("POST", `/invocations/${id}/resume`, {});
  await reaches(id, "completed");
  assert.deepEqual(effects, ["pay v3"]);
});

it("a resume that names a deployment starts an incompatible call there", async (t) => {
  const { id, ok, rowOf } = await worldWithPausedCall(t);
  await ok("POST", `/invocations/${id}/resume`, { deployment: "latest" });
  await until(() => rowOf(id).commandCount === 2);
});

it("a call that was resumed while its deployment was down is checked against the replacement", async (t) => {
  const { send, deploy, reaches, rowOf, handlers, holder, ok } = await world(t);
  await handlers.close();
  await ok("POST", `/invocations/${holder}/kill`, {});
  const id = await send("pay");
  await reaches(id, "backing-off");
  await ok("POST", `/invocations/${id}/pause`, {});
  await deploy("v2", readCurrency);
  await ok("POST", `/invocations/${id}/resume`, {});
  await reaches(id, "paused");
  assert.deepEqual([rowOf(id).commandCount, rowOf(id).lastFailure.code], [1, "incompatible-code"]);
});
