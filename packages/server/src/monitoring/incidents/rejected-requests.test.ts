import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object, service } from "@holdfast/sdk";
import { z } from "zod";

import { postToIngress } from "./testing/harness-ingress.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const ignore = async () => {};
const signup = (input) => service("signup", { create: handler({ input }, ignore) });
const LENIENT = signup(z.object({ email: z.string() }));
const STRICT = signup(z.object({ email: z.string(), phone: z.string() }));
const OLD_BODY = { email: "a" };
const NEW_BODY = { email: "a", phone: "1" };

/** Sends real requests, and advances the clock by two minutes. */
async function post(harness: WatchHarness, count: number, json: object, path = "signup/create") {
  await postToIngress(harness, `/${path}/send`, { json }, count);
  return (await harness.after(2)).open;
}

test("a stricter schema pages, survives a restart, and is resolved when requests succeed", async (t) => {
  const harness = await WatchHarness.start(t, [LENIENT]);
  assert.deepEqual(await post(harness, 20, OLD_BODY), []);
  await harness.release("second", [STRICT]);
  const [{ id, kind, severity, title, calls, cause, actions }] = await post(harness, 8, OLD_BODY);
  assert.deepEqual([kind, severity, calls], ["rejected", "page", 8]);
  assert.match(title, /^Requests to signup\/create have been rejected since .*, after release release-2$/);
  assert.match(cause, /phone/);
  assert.equal(actions[0].command, "holdfast services rollback signup --to release-1 --dry-run");
  assert.deepEqual(await harness.sent(1), ["began rejected page"]);

  assert.equal((await post(harness, 3, {}))[0].title, title);

  await harness.release("second", [STRICT]);
  assert.equal((await harness.after(10)).open[0]?.id, id);
  assert.deepEqual(await post(harness, 10, NEW_BODY), []);
});

test("requests to a removed handler are an incident until they stop, but requests to an unknown name are not", async (t) => {
  const harness = await WatchHarness.start(t, [service("hooks", { paid: ignore, refunded: ignore })]);
  await post(harness, 1, {}, "hooks/paid");
  for (const path of ["hooks/admin", "wp-admin/login"])
    assert.deepEqual(await post(harness, 8, {}, path), []);
  await harness.release("second", [service("hooks", { refunded: ignore })]);
  const [{ handler: name, severity }] = await post(harness, 8, {}, "hooks/paid");
  assert.deepEqual([name, severity], ["paid", "page"]);
  assert.deepEqual(await harness.kindsAfter(30), ["rejected page"]);
  assert.deepEqual(await harness.kindsAfter(40), []);
});

test("the incident of a removed service is resolved when the service is registered again", async (t) => {
  const harness = await WatchHarness.start(t, [LENIENT]);
  await post(harness, 1, OLD_BODY);
  const { engine } = harness.past;
  const { id, url, manifest } = engine.tables.deployments.get(engine.tables.service("signup").deployment);
  await engine.propose({ kind: "remove-deployment", id, force: true });
  const [{ kind, service: name }] = await post(harness, 8, OLD_BODY);
  assert.deepEqual([kind, name], ["rejected", "signup"]);
  const options = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  await engine.propose({ kind: "register-deployment", id, url, manifest, ...options });
  await post(harness, 10, OLD_BODY);
  assert.deepEqual(await harness.kindsAfter(10), []);
});

test("rejections at their normal rate are not an incident, and a surge without a schema change is a ticket", async (t) => {
  const harness = await WatchHarness.start(t, [STRICT]);
  await harness.release("second", [STRICT]);
  for (let round = 0; round < 4; round++) {
    await post(harness, 8, NEW_BODY);
    assert.deepEqual(await post(harness, 3, OLD_BODY), []);
  }
  const [{ severity, title, actions }] = await post(harness, 30, OLD_BODY);
  assert.deepEqual([severity, title.includes("after release"), actions.length], ["ticket", false, 1]);
});

test("an incident that continued after a restart is resolved when requests succeed", async (t) => {
  const harness = await WatchHarness.start(t, [STRICT]);
  await post(harness, 8, OLD_BODY);
  await harness.after(2);
  await harness.release("first", [STRICT]);
  assert.equal((await post(harness, 30, OLD_BODY)).length, 1);
  assert.deepEqual(await post(harness, 10, NEW_BODY), []);
});

test("a release is not blamed for requests that the previous release rejects too", async (t) => {
  const harness = await WatchHarness.start(t, [LENIENT]);
  await harness.release("second", [signup(z.object({ email: z.string(), note: z.string().optional() }))]);
  const [{ severity, title }] = await post(harness, 8, {});
  assert.deepEqual([severity, title.includes("after release")], ["ticket", false]);
});

test("requests that every release rejects are not blamed on a release because of an earlier incident", async (t) => {
  const harness = await WatchHarness.start(t, [LENIENT]);
  await post(harness, 20, OLD_BODY);
  await harness.release("second", [STRICT]);
  assert.equal((await post(harness, 8, OLD_BODY))[0].severity, "page");
  assert.deepEqual(await harness.kindsAfter(120), []);
  assert.equal((await post(harness, 30, {}))[0].severity, "ticket");
});

test("events that are rejected for a missing key are an incident of the subscriber that needs it", async (t) => {
  const subscriber = handler({ on: event("paid") }, ignore);
  const mail = service("mail", { thank: subscriber });
  const harness = await WatchHarness.start(t, [mail]);
  await harness.release("second", [mail, object("accounts", { credit: subscriber })]);
  assert.equal(await postToIngress(harness, "/restate/events/paid", { json: 1 }, 4), 400);
  assert.equal(
    await postToIngress(harness, "/restate/events", { json: { events: [{ name: "paid" }] } }, 4),
    200,
  );
  const { open } = await harness.after(2);
  assert.partialDeepStrictEqual(open, [
    { kind: "rejected", severity: "ticket", service: "accounts", calls: 8 },
  ]);
  assert.match(open[0].cause, /"paid" needs a key/);
  await postToIngress(harness, "/restate/events/paid?key=ada", { json: 1 }, 10);
  assert.deepEqual(await harness.kindsAfter(2), []);
});
