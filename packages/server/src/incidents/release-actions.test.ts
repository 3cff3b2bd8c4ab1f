import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { handler, object, serve, service, TerminalError } from "@holdfast/sdk";

import { serveAdmin } from "./testing/rig-admin.ts";
import { WatchRig } from "./testing/watch-rig.ts";

const retry = { attempts: 100, initial: "1h", max: "1h" } as const;
const stalls = new Error("no zone");
const rejects = new TerminalError("invalid manifest");

/** `step` names the only step, so releases with different names are incompatible. */
function code(error?: Error, step = "route") {
  const go = handler({ retry }, (ctx) => ctx.run(step, () => (error ? Promise.reject(error) : undefined)));
  return { plain: service("plain", { go }), keyed: object("keyed", { go }) };
}

/** Starts with a healthy release that is served at an address, so that a rollback to it is possible. */
async function start(t: TestContext) {
  const { plain, keyed } = code();
  const rig = await WatchRig.start(t, [plain, keyed]);
  const send = async (count: number, key?: string): Promise<void> => {
    const { client } = rig.past;
    const one = (n: number) =>
      key === undefined ? client.send(plain.go) : client.send(keyed.go, key + (n % 4));
    await Promise.all(Array.from({ length: count }, (_, n) => one(n)));
    await rig.after(0);
  };
  await send(25);
  await send(8, "key");
  const serveAt = async (name: string): Promise<void> => {
    const served = await serve({ services: [plain, keyed], port: 0, log: () => {}, drainTimeout: 0 });
    t.after(() => served.close());
    await rig.past.moveTo(name, served.url);
  };
  await serveAt("first");
  const release = async (name: string, error?: Error, step?: string): Promise<void> => {
    await rig.after(1);
    await rig.release(name, Object.values(code(error, step)));
  };
  const rollBack = async (): Promise<void> => {
    const { url, token } = await serveAdmin(t, rig);
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const body = JSON.stringify({ reason: "test" });
    const response = await fetch(`${url}/services/plain/roll-back`, { method: "POST", headers, body });
    assert.equal(response.status, 200, await response.text());
  };
  const incident = async () => {
    const [found] = (await rig.after(2)).open;
    return { ...found, kinds: found.actions.map(({ kind }) => kind) };
  };
  return { rig, send, release, rollBack, serveAt, incident };
}

test("calls are not moved to a hotfix that is failing", async (t) => {
  const { send, release, incident } = await start(t);
  await release("broken", stalls);
  await send(6);
  await release("hotfix", rejects);
  assert.deepEqual((await incident()).kinds, ["move", "retry"]);
  await send(4);
  assert.deepEqual((await incident()).kinds, ["roll-back", "retry"]);
});

test("a rollback is suggested first if blocked keys keep a hotfix unproven", async (t) => {
  const { send, release, incident } = await start(t);
  await release("broken", stalls);
  await send(8, "key");
  await release("hotfix", stalls);
  await send(4, "key");
  assert.deepEqual((await incident()).kinds, ["roll-back", "move", "retry"]);
});

for (const count of [1, 6]) {
  test(`neither a move nor a retry is suggested for incompatible calls after a rollback (${count})`, async (t) => {
    const { send, release, rollBack, incident } = await start(t);
    await release("broken", stalls, "scan");
    await send(count);
    await rollBack();
    const { kinds, actions, outlook } = await incident();
    assert.deepEqual(new Set(kinds), new Set(["open"]));
    assert.equal(actions.at(-1).command, "holdfast services rollback plain --to release-1 --dry-run");
    assert.match(outlook, new RegExp(`The rollback to release-1 has not moved ${count} call`));
  });
}

test("a rollback is not said to have left behind the calls of a release before its target", async (t) => {
  const { rig, send, release, rollBack, serveAt, incident } = await start(t);
  await release("broken", stalls, "scan");
  await send(6);
  await rollBack();
  await release("fixed");
  await send(25);
  await serveAt("fixed");
  await release("next");
  await rollBack();
  await rig.after(0);
  assert.doesNotMatch((await incident()).outlook, /rollback/);
});

test("after a rollback, permanent failures point to --restart-failed instead of a pause", async (t) => {
  const { rig, send, release, rollBack, incident } = await start(t);
  // The failures need their own interval of the history.
  await rig.after(5);
  await release("broken", rejects);
  await send(10);
  assert.deepEqual((await incident()).kinds, ["roll-back", "pause", "open"]);
  await rollBack();
  const { kinds, title, outlook } = await incident();
  assert.deepEqual(kinds, ["open", "open"]);
  assert.match(title, /, and was rolled back to release-1$/);
  assert.match(outlook, /repeat the rollback with --restart-failed/);
});
