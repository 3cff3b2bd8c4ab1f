/** Tests how the responses of a single receiver are handled. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { HOUR, type AlertFormat } from "@holdfast/protocol";
import { freePort, until } from "@holdfast/testkit";
import { MockReceiver, ROUTING_KEY, type Reply } from "@holdfast/testkit/alert-receiver";

import { signAlertWebhook } from "./post-alert.ts";
import { alertOf, AlertsHarness } from "./testing/alerts-harness.ts";

async function failing(t: TestContext, reply: Reply, format: AlertFormat = "webhook") {
  const mock = await MockReceiver.start(t, format);
  mock.reply = () => reply;
  const harness = await new AlertsHarness(t).start(`chat=${mock.url}/hook format=${format}`);
  harness.update(alertOf("a"), alertOf("b"));
  return { mock, harness };
}

test("failures are retried with backoff, in order, and health reports them until an attempt succeeds", async (t) => {
  const { mock, harness } = await failing(t, { status: 503, body: "maintenance" });
  const delays = [];
  for (let attempt = 1; attempt <= 7; attempt++) {
    delays.push((await harness.retryDelay()) / 1_000);
    assert.equal(harness.alerts.problems().length, attempt < 3 ? 0 : 1);
    if (attempt < 7) harness.clock.step(Infinity);
  }
  assert.deepEqual(delays, [2, 4, 8, 16, 32, 60, 60]);
  assert.match(
    await harness.problem(),
    /^Alert receiver "chat": 2 alerts are queued.*status 503.*maintenance$/,
  );
  mock.reply = () => undefined;
  await harness.retryUntil(() => mock.accepted.length === 2);
  assert.deepEqual([mock.ids(), harness.alerts.problems()], [["a-began", "b-began"], []]);
});

test("the queued alerts of passive data are sent only after its activation", async (t) => {
  const { mock, harness } = await failing(t, { status: 503 });
  await harness.retryDelay();
  mock.reply = () => undefined;
  const entry = `chat=${mock.url}/hook format=webhook`;
  let activate;
  harness.whenActive = (act) => void (activate = act);
  await harness.start(entry);
  // A restart waits for the requests of the previous start.
  await harness.start(entry);
  assert.deepEqual(mock.ids(), []);
  activate();
  await until(() => mock.accepted.length === 2);
});

test("Retry-After is honored in every format, up to an hour", async (t) => {
  const dates = { date: "Mon, 07 Jan 2030 09:00:00 GMT", "retry-after": "Mon, 07 Jan 2030 09:05:00 GMT" };
  const cases: Array<[Reply, number]> = [
    [{ status: 429, headers: { "retry-after": "90" } }, 90_000],
    [{ status: 503, headers: dates }, 300_000],
    [{ status: 429, body: '{"retry_after": 7.5, "global": false}' }, 7_500],
    [{ status: 429, headers: { "retry-after": "999999999" } }, HOUR],
    [{ status: 429, headers: { "retry-after": "0" } }, 2_000],
    [{ status: 429, headers: { "retry-after": "soon" } }, 2_000],
  ];
  for (const [reply, expected] of cases) {
    const { harness } = await failing(t, reply);
    assert.equal(await harness.retryDelay(), expected);
    assert.equal(harness.alerts.problems().length, expected > 60_000 ? 1 : 0);
  }
});

test("a rejected alert is discarded, does not block the next one, and stays in the health report", async (t) => {
  const { mock, harness } = await failing(t, { status: 400 });
  mock.reply = ({ body }) => (body.incident === "a" ? { status: 400, body: "invalid_payload" } : undefined);
  harness.update(alertOf("b", "healed"));
  await until(() => harness.threads().length === 1);
  assert.deepEqual([mock.requests.length, mock.ids()], [3, ["b-began", "b-healed"]]);
  assert.match(await harness.problem(), /incident a was not delivered.*format "webhook".*invalid_payload/);
  harness.clock.step(harness.clock.now() + HOUR);
  assert.deepEqual(harness.alerts.problems(), []);
});

test("alerts that always fail do not block later ones, and are still retried", async (t) => {
  const { mock, harness } = await failing(t, { status: 403 });
  mock.reply = ({ body }) => (body.incident === "new" ? undefined : { status: 403 });
  await harness.retryUntil(() => mock.requests.length > 10);
  harness.update(alertOf("new"));
  await harness.retryUntil(() => mock.accepted.length === 1);
  await harness.retryDelay();
  assert.match(await harness.problem(), /2 alerts are queued.*status 403/);
  mock.reply = () => undefined;
  await harness.retryUntil(() => mock.accepted.length === 3);
  assert.deepEqual([mock.ids(), harness.alerts.problems()], [["new-began", "a-began", "b-began"], []]);
});

test("a receiver that fails on one kind of event gets the resolution, and never the outdated alert after it", async (t) => {
  const { mock, harness } = await failing(t, { status: 500 });
  mock.reply = ({ body }) => (body.event === "acknowledged" ? { status: 500 } : undefined);
  harness.update(alertOf("a", "acknowledged"), alertOf("b", "acknowledged"));
  harness.update(alertOf("b", "healed"), alertOf("a", "healed"));
  await harness.retryUntil(() => harness.threads().length === 0);
  assert.deepEqual(mock.ids(), ["a-began", "b-began", "b-healed", "a-healed"]);
  assert.match(await harness.problem(), /incident a was not delivered.*status 500/);
});

test("an alert is not sent after the rejected resolution that overtook it", async (t) => {
  const { mock, harness } = await failing(t, { status: 500 });
  mock.reply = ({ body }) => ({ status: body.event === "healed" ? 400 : 500 });
  harness.update(alertOf("a", "healed"), alertOf("b", "healed"));
  await harness.retryUntil(() => harness.threads().length === 0);
});

test("no alert overtakes the first while the receiver is unavailable", async (t) => {
  for (const reply of [{ status: 503 }, { status: 429 }, { status: 500, headers: { "retry-after": "5" } }]) {
    const { mock, harness } = await failing(t, reply);
    await harness.retryUntil(() => mock.requests.length > 5);
    assert.ok(mock.requests.every(({ body }) => body.id === "a-began"));
  }
});

test("health reports what to check for each kind of failure", async (t) => {
  for (const [status, message] of [
    [403, /denied access/],
    [410, /webhook or its channel was removed/],
    [429, /limiting the request rate/],
  ] as const)
    assert.match(await (await failing(t, { status })).harness.problem(), message);
  const mock = await MockReceiver.start(t);
  mock.reply = () => "hang";
  for (const [url, message, timeoutMs] of [
    [`http://127.0.0.1:${await freePort()}`, /connection to the receiver failed \(ECONNREFUSED\)/, 10_000],
    [mock.url.replace("http", "https"), /TLS handshake failed/, 10_000],
    [mock.url, /did not respond within/, 20],
  ] as const) {
    const harness = new AlertsHarness(t);
    harness.timeoutMs = timeoutMs;
    await harness.start(`chat=${url}`);
    harness.update(alertOf("a"));
    assert.match(await harness.problem(), message);
  }
});

test("a redirect is not followed, and its target is not shown", async (t) => {
  const other = await MockReceiver.start(t);
  const location = `${other.url}/hunter2`;
  const { harness } = await failing(t, { status: 307, headers: { location }, body: `Moved to ${location}` });
  assert.match(await harness.problem(), /does not follow\. Configure the final URL$/);
  assert.deepEqual(other.requests, []);
});

test("an error in the body of a Teams connector's 200 response is a failure", async (t) => {
  const body = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429";
  const { mock, harness } = await failing(t, { status: 200, body }, "teams");
  assert.match(await harness.problem(), /limiting the request rate/);
  mock.reply = () => undefined;
  await harness.retryUntil(() => mock.accepted.length === 2);
});

test("credentials are sent, but are neither stored nor shown when the receiver echoes them", async (t) => {
  const mock = await MockReceiver.start(t, "pagerduty");
  mock.reply = ({ url, headers, body }) => {
    const echo = [url, encodeURIComponent(url), decodeURIComponent(url), url.split("/")[2], body.routing_key];
    const login = headers.authorization.slice("Basic ".length);
    return { status: 404, body: `Cannot POST ${JSON.stringify([...echo, login, atob(login)])}` };
  };
  const url = `${mock.url.replace("//", "//ada:p%25ss%3Ahunter2@")}/in/hunter3/x?sig=hunter4%2B%3D&t=hunter5`;
  const harness = await new AlertsHarness(t).start(`oncall=${url} format=pagerduty key=${ROUTING_KEY}`);
  harness.update(alertOf("a"));
  const shown = JSON.stringify([
    await harness.problem(),
    await harness.alerts.test(["oncall"]),
    [...harness.documents],
  ]);
  const login = btoa("ada:p%ss:hunter2");
  assert.equal(mock.requests[0].headers.authorization, `Basic ${login}`);
  assert.match(shown, /Cannot POST/);
  for (const secret of ["hunter", ROUTING_KEY, login]) assert.ok(!shown.includes(secret), shown);
});

test("a signature matches the one computed by the standardwebhooks package", () => {
  const now = Date.parse("2030-01-07T09:00:00.999Z");
  assert.deepEqual(signAlertWebhook("inc_1-began", '{"text":"Größe 😀"}', [Buffer.alloc(32, 1)], now), {
    "webhook-id": "inc_1-began",
    "webhook-timestamp": "1894006800",
    "webhook-signature": "v1,MQKjPKTYkQfZvfP8G/xWCNK6qQmeqxKBfHKb5rytW+k=",
  });
});

test("the request body is signed with every secret, using the system clock", async (t) => {
  const keys = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
  const options = keys.map((key) => `secret=whsec_${key.toString("base64")}`).join(" ");
  const mock = await MockReceiver.start(t);
  const harness = await new AlertsHarness(t).start(`own=${mock.url} ${options}`);
  const before = Math.floor(Date.now() / 1_000) * 1_000;
  harness.update(alertOf("a"));
  const { text, headers, body } = await until(() => mock.accepted[0]);
  const sentAt = Number(headers["webhook-timestamp"]) * 1_000;
  assert.ok(sentAt >= before && sentAt <= Date.now());
  assert.partialDeepStrictEqual(headers, signAlertWebhook(body.id, text, keys, sentAt));
  assert.match(headers["webhook-signature"], /^v1,\S+ v1,\S+$/);
});
