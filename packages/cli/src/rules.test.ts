/** Tests the CLI commands for setting rate limits, pausing and resuming a service, and passing call options. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const mail = service("mail", { send: async () => "sent" });
const builds = service("builds", {
  build: (ctx) => ctx.sleep("1d"),
  nested: (ctx) => ctx.call(builds.nested),
});
const cart = object("cart", { add: async () => {} });

async function shell(t) {
  const { server } = await QueryHarness.start(t, [mail, cart, builds]);
  const variables = { HOLDFAST_ADMIN_URL: server.adminUrl, HOLDFAST_INGRESS_URL: server.ingressUrl };
  const run = (line) => runInProcess(line.split(" "), { variables, now: Date.now });
  const text = async (line) => {
    const { code, stdout, stderr } = await run(line);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  return { server, run, text };
}

test("a handler rule queues calls, and each call reports its queue position", async (t) => {
  const { run, text } = await shell(t);
  const set = await text("rules set --handler mail/* --rate 1/h --concurrency 20 --expire-after 1d");
  assert.equal(set, "mail/*: 20 concurrent, 1/1h, expires after 1d\n");
  await text("call mail/send");
  await text("send mail/send --scope a");
  const { invocationId } = JSON.parse(await text("send mail/send --scope a --priority 2 --json"));
  const described = await text(`invocations describe ${invocationId}`);
  assert.match(described, /first in the queue of rule "mail\/\*" \(1\/1h\), starts in about (59m|1h)/);
  assert.match(described, /Queue +priority=2, expireAfter=1d/);
  assert.match(
    await text("rules list"),
    /\nhandler:mail\/\* +20 concurrent, 1\/1h, expires after 1d +1 +0 +2/,
  );
  assert.match((await run("call mail/send --expire-after 0")).stderr, /could not start immediately/);
  for (const [line, complaint] of [
    ["rules set --handler mail/* --rate fast", /rate must have the form/],
    ["rules set a --handler mail/* --rate 1/s", /either a scope pattern or --handler/],
    [
      "rules set mail/* --rate 1/s",
      /for a scope named mail\. For the service, use the pattern "handler:mail\/\*"/,
    ],
    ["services pause cart/ada --because fraud", /append "\/\*": cart\/ada\/\*/],
    ["send mail/send --priority 11", /--priority must be an integer from -10 to 10/],
    ["send mail/send --debounce-max soon", /--debounce-max must be a duration/],
  ])
    assert.match((await run(line)).stderr, complaint);
  assert.equal(await text("rules delete --handler mail"), "mail/* removed\n");
  assert.match(await text(`invocations attach ${invocationId}`), /sent/);
});

test("a pause is reported everywhere, can reject callers, and preserves the existing rule", async (t) => {
  const { server, run, text } = await shell(t);
  await text("rules set --handler mail/* --concurrency 3");
  assert.match((await run("services pause mail")).stderr, /requires a reason/);
  assert.match((await run("services pause mial --because typo")).stderr, /"mial" is not registered/);
  const line = /mail\/\* is paused and rejects calls with 503: down/;
  for (const command of ["services pause mail --refuse --because down", "health", "services describe mail"])
    assert.match(await text(command), line);
  assert.match((await run("services list")).stderr, line);
  const refused = await fetch(`${server.ingressUrl}/mail/send`, { method: "POST" });
  assert.deepEqual([refused.status, (await refused.json()).message], [503, "mail/* is paused: down"]);
  assert.match(
    await text("rules set --handler mail/* --concurrency 5"),
    /paused.*after resuming: 5 concurrent/,
  );
  assert.equal(await text("services resume mail"), "mail/* resumed: 5\n");
  await text("call mail/send");
  await text("rules set blocked --concurrency 0");
  await text("services pause --scope blocked --because twice");
  assert.match(await text("services resume --scope blocked"), /^blocked remains paused/);
  assert.match(
    await text("audit"),
    /resumed calls to[^]*paused calls to|paused calls to[^]*resumed calls to/,
  );
  const headers = { "x-holdfast-queue": "priority=high" };
  assert.equal((await fetch(`${server.ingressUrl}/mail/send`, { method: "POST", headers })).status, 400);
});

test("a rule that matches no handler is stored with a warning, in the response and in the list", async (t) => {
  const { run, text } = await shell(t);
  for (const [name, warning] of [
    ["mial/*", /no deployment serves "mial"/],
    ["mail/sned", /"mail" has no handler "sned"\. Use one of: send/],
    ["mail/ada/*", /"mail" is a plain service and has no keys/],
    ["cart/ada", /For a key, use cart\/ada\/\*/],
  ]) {
    assert.match((await run(`rules set --handler ${name} --concurrency 1`)).stderr, warning);
    assert.match((await run("rules list")).stderr, warning);
    assert.match(JSON.parse(await text("rules list --json"))[0].warning, warning);
    await text(`rules delete --handler ${name}`);
  }
  for (const name of ["mail/*", "mail/send", "cart/ada/*"])
    assert.equal((await run(`rules set --handler ${name} --concurrency 1`)).stderr, "");
});

test("an in-flight limit reports its usage, its queue and its sleeping holder", async (t) => {
  const { run, text } = await shell(t);
  assert.equal(await text("rules set --handler builds/build --in-flight 1"), "builds/build: 1 in flight\n");
  const send = async () => JSON.parse(await text("send builds/build --json")).invocationId;
  const [holder, waiting] = [await send(), await send()];
  await until(async () => (await text("invocations list --status suspended --json")).includes(holder));
  const described = await text(`invocations describe ${waiting}`);
  assert.match(described, /first in the queue of rule "builds\/build" \(1 in flight\)/);
  assert.ok(described.includes(holder), described);
  assert.match(
    await text("rules list"),
    /IN FLIGHT +WAITING.*\nhandler:builds\/build +1 in flight +1[ -]+1 +1/,
  );
  for (const flags of ["--in-flight 0", "--in-flight 1.5", "--in-flight 1 --unlimited"])
    assert.equal((await run(`rules set --handler builds/build ${flags}`)).code, 2);
  assert.match((await run("rules set acme --in-flight 1")).stderr, /inFlight applies to a single handler/);
});

test("a handler that exhausts its own in-flight limit reports the rule and the holder", async (t) => {
  const { text } = await shell(t);
  await text("rules set --handler builds/nested --in-flight 1");
  const { invocationId: caller } = JSON.parse(await text("send builds/nested --json"));
  const listReady = () => text("invocations list --status ready --json");
  await until(async () => (await listReady()).includes("in flight"));
  const callee = JSON.parse(await listReady()).id;
  assert.match(await text(`invocations describe ${callee}`), new RegExp(`Slot holders\\n.*\\n${caller}`));
  for (const id of [caller, callee]) {
    const described = await text(`invocations describe ${id}`);
    assert.match(described, /queue of rule "builds\/nested" \(1 in flight\)/);
  }
});
