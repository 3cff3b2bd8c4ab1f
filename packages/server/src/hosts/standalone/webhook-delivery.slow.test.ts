/** Tests what a verifier receives, and what happens to a delivery when its handlers restart or reject it. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import { handler, service, TerminalError, verifier, verifyGitHub } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { signedByGitHub, startWebhookServer } from "./testing/webhook-server.ts";

const verify = verifyGitHub({ secret: "secret" });

test("a delivery waits for handlers that restart, and keeps its time of arrival", async (t) => {
  const arrivals = [];
  const recording = (request) => (arrivals.push(request.receivedAt), verify(request));
  const hooks = service("hooks", { push: handler({ verify: recording }, async (_ctx, { id }) => id) });
  const app = await startWebhookServer(t, [hooks], { "ingress.verificationWait": "1m" });
  await app.stopHandlers();
  const genuine = app.post("/hooks/push", signedByGitHub("a"));
  await until(() => app.server.engine.health().deploymentsUnreachable.length > 0);
  const restartedAt = app.server.engine.now();
  const forged = app.post("/hooks/push", signedByGitHub("b", { secret: "guess" }));
  await app.startHandlers();
  assert.deepEqual([(await genuine).json, (await forged).status], ["a", 401]);
  assert.ok(Math.min(...arrivals) <= restartedAt);
});

test("a verification that loses its replica runs again on the next one", async (t) => {
  const reached = Promise.withResolvers<void>();
  const code = (check) => [service("hooks", { push: handler({ verify: check }, async () => "ran") })];
  const hanging = () => (reached.resolve(), new Promise(() => {}));
  const app = await startWebhookServer(t, code(hanging), { "ingress.verificationWait": "1m" });
  const response = app.post("/hooks/push", signedByGitHub("a"));
  await reached.promise;
  await app.stopHandlers();
  await app.startHandlers(code(verify));
  assert.equal((await response).json, "ran");
});

test("a verifier receives the URL and all headers, and no secret header is stored", async (t) => {
  const token = "0123456789abcdef0123456789abcdef";
  const seen = [];
  const record = ({ url, headers }) => (seen.push({ url, ...Object.fromEntries(headers) }), { ok: true });
  const names = async (ctx) => [...ctx.headers.keys()].filter((name) => name.startsWith("x-git"));
  const secretHeaders = ["X-Gitlab-Token", "authorization"];
  const hooks = service("hooks", {
    declared: handler({ verify: verifier({ secretHeaders }, record) }, names),
    plain: handler({ verify: record }, names),
  });
  const app = await startWebhookServer(t, [hooks], {
    "ingress.auth": "token",
    "ingress.tokens": `app=${createHash("sha256").update(token).digest("hex")}`,
  });
  const secrets = { "x-gitlab-token": "hunter2", authorization: "Bearer hunter2", cookie: "hunter2" };
  const headers = { ...secrets, "x-gitlab-event": "push", "x-holdfast-url": "/forged" };
  assert.deepEqual((await app.post("/hooks/declared?to=%2B1&b", { headers })).json, ["x-gitlab-event"]);
  assert.partialDeepStrictEqual(seen.pop(), { url: "/hooks/declared?to=%2B1&b", ...secrets });
  const [{ id }] = (await app.get("/invocations")).items;
  const stored = JSON.stringify(await app.get(`/invocations/${id}`));
  assert.deepEqual([stored.includes("x-gitlab-event"), stored.includes("hunter2")], [true, false]);

  // Without the declaration, a bearer token is an ingress token, which no verifier receives.
  assert.equal((await app.post("/hooks/plain", { headers })).json.error, "unauthorized");
  for (const authorization of [`Bearer ${token}`, "Basic aHVudGVyMg=="])
    assert.equal((await app.post("/hooks/plain", { headers: { authorization } })).status, 200);
  assert.deepEqual(
    seen.map(({ authorization }) => authorization),
    [undefined, "Basic aHVudGVyMg=="],
  );
});

test("a verified delivery that the schema rejects fails, and runs when it is restarted", async (t) => {
  const ran = [];
  const code = (id) => [
    service("hooks", {
      push: handler({ verify, input: z.object({ id }) }, async (_ctx, event) => ran.push(event.id)),
    }),
  ];
  const app = await startWebhookServer(t, code(z.number()));
  const { status, json } = await app.post("/hooks/push/send", signedByGitHub("a"));
  assert.equal(status, 202);
  const call = await app.post("/hooks/push", signedByGitHub("a"));
  assert.equal(call.status, 400, call.text);

  await app.stopHandlers();
  await app.startHandlers(code(z.string()));
  await app.register({ force: true, breaking: true });
  const restart = await app.admin("POST", `/invocations/${json.invocationId}/restart`, {});
  assert.ok(restart.status < 300, restart.text);
  await until(() => ran.length > 0);
  assert.equal((await app.post("/hooks/push/send", signedByGitHub("a"))).json.status, "PreviouslyAccepted");
  assert.deepEqual(ran, ["a"]);
});

test("the response to the redelivery of a failed delivery names the restart command", async (t) => {
  const fail = () => Promise.reject(new TerminalError("no"));
  const app = await startWebhookServer(t, [service("hooks", { push: handler({ verify }, fail) })]);
  await app.post("/hooks/push", signedByGitHub("a"));
  const redeliver = async () => (await app.post("/hooks/push/send", signedByGitHub("a"))).json;
  const { hint, invocationId } = await redeliver();
  assert.ok(hint.endsWith(`holdfast invocations restart ${invocationId}`));
  await app.admin("POST", `/invocations/${invocationId}/restart`, {});
  assert.equal((await redeliver()).hint, undefined);
});

test("responseType sends a string result as text, and any other result as JSON", async (t) => {
  const reply = async (_ctx, { id }) => (id === "text" ? '<Say voice="a">é</Say>' : { id });
  const hooks = service("hooks", { call: handler({ verify, responseType: "text/xml" }, reply) });
  const app = await startWebhookServer(t, [hooks]);
  const responses = [];
  for (const id of ["text", "text", "other"])
    responses.push(await app.post("/hooks/call", signedByGitHub(id)));
  const xml = ["text/xml", '<Say voice="a">é</Say>'];
  assert.deepEqual(
    responses.map(({ type, text }) => [type, text]),
    [xml, xml, ["application/json", '{"id":"other"}']],
  );
  for (const options of [{ responseType: "text/xml" }, { verify, responseType: "text/xml\r\nx: y" }])
    assert.throws(() => service("other", { call: handler(options, reply) }), /responseType/);
});

test("a webhook that rejects every delivery for a minute is a problem and an incident", async (t) => {
  const hooks = service("hooks", { push: handler({ verify }, async () => {}) });
  const app = await startWebhookServer(t, [hooks]);
  const { engine } = app.server;
  const forge = async (count: number) => {
    for (let index = 0; index < count; index++)
      await app.post("/hooks/push/send", signedByGitHub("a", { secret: "old" }));
  };
  const now = engine.now.bind(engine);
  let aheadMs = 0;
  t.mock.method(engine, "now", () => now() + aheadMs);
  const problemsAfter = async (ms: number) => {
    aheadMs += ms;
    return (await app.get("/health")).problems.map(({ code, webhook }) => [code, webhook]);
  };
  const problem = ["webhook-deliveries-rejected", { service: "hooks", handler: "push" }];
  await forge(2);
  assert.deepEqual(await problemsAfter(60_000), [], "two rejections are not enough");
  await app.post("/hooks/push/send", signedByGitHub("a"));
  await forge(3);
  assert.deepEqual(await problemsAfter(0), [], "an accepted delivery restarts the minute");
  assert.deepEqual(await problemsAfter(60_000), [problem]);
  const [incident] = (await app.get("/incidents")).open;
  assert.partialDeepStrictEqual(incident, { kind: "rejected", service: "hooks", handler: "push" });
  assert.match(incident.cause, /the last 3 deliveries.*the signature does not match/);
  assert.match((await app.admin("GET", "/metrics")).text, /code="webhook-deliveries-rejected"\} 1/);
  await app.post("/hooks/push/send", signedByGitHub("b"));
  assert.deepEqual(await problemsAfter(0), []);
  await forge(3);
  assert.deepEqual([await problemsAfter(60_000), await problemsAfter(86_400_000)], [[problem], []]);
});
