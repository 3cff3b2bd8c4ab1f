import assert from "node:assert/strict";
import { it } from "node:test";

import { encodeProcedureValue } from "../../../cluster/index.ts";
import { CompletionWaiters } from "../../../runtime/index.ts";
import { requestMarkerPrefix } from "./request-link.ts";
import { RequestRouter, type RequestRouterDeps } from "./request-router.ts";

function createRouter(
  connect: RequestRouterDeps["connect"],
  whyHeld: RequestRouterDeps["whyHeld"] = () => undefined,
  completions = new CompletionWaiters(),
): RequestRouter {
  return new RequestRouter({
    timeoutMs: 1,
    completions,
    connect,
    whyHeld,
    hasApplied: () => true,
    whyNotReady: () => "the cluster has no leader",
    onWarning: assert.fail,
  });
}

it("a request that times out is reported as unknown only if it was sent", async () => {
  await assert.rejects(createRouter(({ onClose }) => onClose()).run("cancel", ["id"]), { code: "not-ready" });
  await assert.rejects(createRouter(({ onOpen }) => onOpen(1, () => {})).run("cancel", ["id"]), {
    code: "outcome-unknown",
  });
});

it("repeats reads but not writes after the replica has skipped log entries", async () => {
  let link;
  const router = createRouter((listener) => (link = listener).onOpen(1, () => {}));
  const write = router.run("cancel", ["id"]);
  void router.run("result", ["id"]);
  router.reportSkippedEntries();
  const repeated = [];
  link.onOpen(2, ({ name }) => repeated.push(name));
  assert.deepEqual(repeated, ["result"]);
  await assert.rejects(write, { code: "outcome-unknown" });
});

it("a closing replica reports shutting-down only for work that has not started", async () => {
  const router = createRouter(({ onOpen }) => onOpen(1, () => {}));
  const sent = assert.rejects(router.run("cancel", ["id"]), { code: "outcome-unknown" });
  const drained = router.drain(0);
  await assert.rejects(router.run("cancel", ["other"]), { code: "shutting-down" });
  await Promise.all([sent, drained]);
  router.close();
  await assert.rejects(router.run("result", ["id"]), { code: "outcome-unknown" });
});

it("closing rejects the callers that wait for a result, with or without a leader", async () => {
  for (const router of [createRouter(({ onOpen }) => onOpen(1, () => {})), createRouter(() => {})]) {
    const result = router.run("result", ["id"]);
    router.close();
    await assert.rejects(result, { code: "outcome-unknown" });
  }
});

it("a signal ends the wait for a leader", async () => {
  const controller = new AbortController();
  const waiting = createRouter(() => {}).run("catchUp", [], controller.signal);
  controller.abort(new Error("stopped"));
  await assert.rejects(waiting, /stopped/);
});

it("a held request blocks no others, and is sent to the next leader", async () => {
  let link;
  let held = "cancel";
  const sent = [];
  const record = ({ name }) => sent.push(name);
  const router = createRouter(
    (listener) => (link = listener).onOpen(1, record),
    ({ name }) => (name === held ? "the leader lacks it" : undefined),
  );
  const requests = [router.run("cancel", ["id"]), router.run("resume", ["id"])];
  held = "resume";
  link.onOpen(1, record);
  assert.equal(sent.pop(), "resume");
  link.onOpen(2, record);
  assert.deepEqual(sent, ["resume", "cancel"]);
  await Promise.all([
    assert.rejects(requests[0], { code: "outcome-unknown" }),
    assert.rejects(requests[1], { code: "not-ready" }),
  ]);
});

it("a released request is sent after those that have overtaken it", async () => {
  const sent = [];
  let isHeld = true;
  const router = createRouter(
    ({ onOpen }) => onOpen(1, ({ name, sequence }) => sent.push([name, sequence])),
    ({ name }) => (isHeld && name === "cancel" ? "held" : undefined),
  );
  const requests = Promise.allSettled([router.run("cancel", ["id"]), router.run("catchUp", [])]);
  isHeld = false;
  router.releaseHeld();
  assert.deepEqual(sent, [
    ["catchUp", 2],
    ["cancel", 3],
  ]);
  router.close();
  await requests;
});

it("a caller does not receive the outcome of the invocation that its own has replaced", async () => {
  let link;
  const completions = new CompletionWaiters();
  const router = createRouter((listener) => (link = listener).onOpen(1, () => {}), undefined, completions);
  const sent = router.run("submit", []);
  router.observe(
    { body: { kind: "invoke" }, documents: [{ key: `${requestMarkerPrefix(link.clientId)}1/0` }] },
    { ok: true, detail: { id: "id", existed: false, serial: 2 } },
  );
  completions.announce("id", 1, "earlier");
  link.onMessage({ sequence: 1, position: 1, result: encodeProcedureValue({ output: "id" }) });
  const result = router.run("result", [await sent]);
  completions.announce("id", 2, "own");
  assert.equal(await result, "own");
});

it("a replica that is behind falls back on the latest outcome of a removed invocation's ID", async () => {
  let link;
  const completions = new CompletionWaiters();
  const router = createRouter((listener) => (link = listener).onOpen(1, () => {}), undefined, completions);
  const result = router.run("result", ["id"]);
  completions.announce("id", 1, "earlier");
  completions.announce("id", 2, "latest");
  const error = { code: "invocation-not-found", details: { invocationId: "id" } };
  link.onMessage({ sequence: 1, position: 1, result: encodeProcedureValue({ error }) });
  assert.equal(await result, "latest");
  assert.equal(completions.count, 0);
});
