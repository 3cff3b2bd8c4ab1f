/** Tests every command that connects to a server, against a real server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { handler, object, service, TerminalError, workflow } from "@holdfast/sdk";
import { until, holdfast, HoldfastProcess, type Json } from "@holdfast/testkit";
import { z } from "zod";

import { CommandHarness, served } from "./testing/command-harness.ts";

const greeter = service("greeter", {
  greet: handler({ input: z.object({ name: z.string() }) }, async (_ctx, { name }) => `Hello ${name}`),
  fail: async () => {
    throw new TerminalError("not today", { code: "closed", status: 409 });
  },
  nothing: async () => {},
  whose: async ({ scope, limitKey }) => [scope, limitKey],
  echo: async (ctx, value: unknown) => ({ value, tag: ctx.headers.get("x-tag") }),
});
const counter = object("counter", {
  add: async (ctx, by: number) => {
    const value = ((await ctx.state.get<number>("value")) ?? 0) + by;
    ctx.state.set("value", value);
    return value;
  },
});
const locked = object("locked", { hold: async (ctx) => ctx.call(sleeper.hold) });
const sleeper = service("sleeper", {
  nap: async (ctx, duration: "1d") => {
    await ctx.run("lie down", () => "comfortable");
    await ctx.sleep(duration);
  },
  relay: async (ctx) => ctx.call(greeter.fail),
  hold: async (ctx) => ctx.awakeable().promise,
  /** Keeps its attempt running, because it never waits for anything that would let it suspend. */
  stay: async (ctx) => ctx.run("stay", () => new Promise<void>(() => {})),
});
const deploy = workflow(
  "deploy",
  { promises: { approval: z.object({ ok: z.boolean() }), smoke: z.string() } },
  async (ctx, app: string) => {
    const { ok } = await ctx.promise("approval");
    return `${app} ${ok ? "live" : "rejected"}`;
  },
);

const harness = await CommandHarness.open([greeter, counter, locked, sleeper, deploy]);
const { directory, handlers, client, variables: environment } = harness;
const { run, text, json, lines, refused } = harness.commands;

async function send(...words: readonly string[]): Promise<string> {
  const { invocationId } = await json("send", ...words);
  return invocationId;
}

/** Polls for a status, because commands do not wait for their effects on the server. */
async function untilStatus(id: string, status: string): Promise<void> {
  await until(async () => (await client.admin.invocations.get(id)).status === status);
}

test("call prints the result as text and as JSON", async () => {
  const called = await run("call", "greeter/greet", '{"name":"Ada"}');
  assert.deepEqual([called.code, called.stdout, called.stderr], [0, '"Hello Ada"\n', ""]);
  assert.deepEqual(await json("call", "greeter/echo", '{"a":[1,2]}', "--header", "x-tag: seven"), {
    value: { a: [1, 2] },
    tag: "seven",
  });
  const flow = ["--scope", "acme", "--limit-key", "mail/eu"];
  assert.deepEqual(await json("call", "greeter/whose", ...flow), ["acme", "mail/eu"]);
  const { invocationId } = await json("send", "greeter/whose", ...flow);
  assert.deepEqual(await json("invocations", "attach", invocationId), ["acme", "mail/eu"]);
  assert.equal(await text("call", "greeter/nothing"), "");
  assert.equal(await json("call", "greeter/nothing"), null);
  const path = join(directory.path, "input.json");
  writeFileSync(path, '{"name":"File"}');
  assert.equal(await json("call", "greeter/greet", `@${path}`), "Hello File");
  const piped = await holdfast(["call", "greeter/greet", "-"], {
    environment,
    stdin: '{"name":"Pipe"}',
  });
  assert.equal(piped.stdout, '"Hello Pipe"\n');
  assert.equal(await json("call", "counter/a/b/add", "2"), 2);
  assert.equal(await json("call", "counter/add", "2", "--key", "a/b"), 4);
  const date = '{"value":{"$date":"2030-01-01T00:00:00.000Z"}}';
  assert.deepEqual((await json("call", "greeter/echo", date)).value, JSON.parse(date));
});

test("a failed call prints the reason, and the invocation id if there is one", async () => {
  const failed = await run("call", "greeter/fail");
  assert.deepEqual([failed.code, failed.stdout], [1, ""]);
  assert.match(failed.stderr, /^Error: not today\nHint: .*\nID: +inv_1\w+\nCode: +closed\n$/);
  await refused(3, "service-not-found", "call", "gretter/greet");
  await refused(3, "handler-not-found", "call", "greeter/gret");
  await refused(1, "input-invalid", "call", "greeter/greet", '{"nme":1}');
  await refused(1, "timeout", "call", "sleeper/nap", '"1d"', "--timeout", "1ms");
  await run("call", "greeter/echo", "1", "--idempotency-key", "once");
  await refused(4, "idempotency-conflict", "call", "greeter/echo", "2", "--idempotency-key", "once");
});

test("send prints the id, and attach waits for the outcome", async () => {
  const sent = await run("send", "greeter/greet", '{"name":"Bob"}');
  assert.match(sent.stdout, /^inv_1\w{33}\n$/);
  const id = sent.stdout.trim();
  assert.equal(await json("invocations", "attach", id), "Hello Bob");
  const again = await json("send", "greeter/echo", "1", "--idempotency-key", "twice");
  const repeated = await json("send", "greeter/echo", "1", "--idempotency-key", "twice");
  assert.deepEqual([again.status, repeated.status], ["Accepted", "PreviouslyAccepted"]);
  assert.equal(repeated.invocationId, again.invocationId);
  const failing = await send("greeter/fail");
  await refused(1, "closed", "invocations", "attach", failing);
});

test("deployments: list, describe by a prefix, register again, remove", async () => {
  const [deployment] = await json("deployments", "list");
  assert.equal(deployment.url, handlers.url);
  assert.match(
    await text("deployments", "list"),
    /^ID +STATUS +ACTIVE +CREATED +URL +SERVICES +SDK( +UNREPAIRED)?\ndp_1.* typescript\/\d/,
  );
  assert.equal((await json("deployments", "describe", deployment.id.slice(0, 12))).id, deployment.id);
  assert.match(await text("deployments", "describe", deployment.id), /\nSDK +holdfast-sdk-typescript/);
  assert.match(
    await text("deployments", "register", handlers.url),
    /^Already registered[^]*same handlers +greeter/,
  );
  await refused(3, "deployment-not-found", "deployments", "describe", "dp_1zzzz");
  await refused(1, "deployment-unreachable", "deployments", "register", "http://127.0.0.1:1");

  const extraServices = [service("extra", { go: async () => {} })];
  await using second = await served(extraServices);
  await using third = await served(extraServices);
  assert.match(await text("deployments", "register", second.url, "--dry-run"), /added +extra +revision 1/);
  const words = ["--metadata", "commit=4f2a", "--header", "x-a: b"];
  const { deployment: extra } = await json("deployments", "register", second.url, ...words);
  assert.deepEqual(extra.metadata, { commit: "4f2a" });
  assert.deepEqual(extra.additionalHeaders, ["x-a"]);
  const { message } = await refused(4, "deployment-in-use", "deployments", "remove", extra.id);
  assert.match(
    message,
    /new calls to "extra" are routed to it.* register .* To remove it anyway, use force$/,
  );
  assert.deepEqual(await json("call", "extra/go"), null);
  assert.match(
    await text("deployments", "move", extra.id, third.url),
    new RegExp(`^${extra.id} moved to ${third.url}`),
  );
  const { deployment: newer } = await json("deployments", "register", second.url);
  assert.equal((await json("services", "describe", "extra")).deployment, newer.id);
  assert.match(
    await text("deployments", "activate", extra.id),
    new RegExp(`^New calls are now routed to ${extra.id}`),
  );
  assert.equal((await json("services", "describe", "extra")).deployment, extra.id);
  await json("deployments", "remove", newer.id);
  assert.equal(await text("deployments", "remove", extra.id, "--force"), `${extra.id} removed\n`);
  const id = await send("sleeper/nap", '"1d"');
  await untilStatus(id, "suspended");
  await refused(4, "deployment-in-use", "deployments", "remove", deployment.id);
  await refused(2, "usage", "deployments", "remove", deployment.id, "--force");
  await json("invocations", "kill", id);
});

test("services: list and describe, with example commands to call them", async () => {
  const names = (await json("services", "list")).map(({ name }: { name: string }) => name);
  assert.deepEqual(names, ["counter", "deploy", "greeter", "locked", "sleeper"]);
  assert.match(await text("services", "list"), /\ncounter +object +1 +dp_1\w+ +add\n/);
  assert.equal((await json("services", "describe", "deploy")).kind, "workflow");
  const stdout = await text("services", "describe", "greeter");
  assert.match(stdout, /\nNAME +KIND +RETRY +INACTIVITY +ABORT +JOURNAL KEPT +IDEMPOTENCY\n/);
  assert.match(stdout, /\ngreet +plain +500ms ×2 up to 1m, pause after 70 +1m +10m +1d +1d\n/);
  assert.match(stdout, /curl http:\S+\/greeter\/greet --json '\{"name":"name"\}'/);
  assert.match((await refused(3, "service-not-found", "services", "describe", "greter")).hint, /"greeter"/);
});

test("invocations: list and describe, by address, filter and prefix", async () => {
  const id = await send("counter/listed/add", "1");
  assert.equal(await json("invocations", "attach", id), 1);
  for (const words of [["counter/listed"], ["counter/listed/add"], ["counter", "--key", "listed"], [id]]) {
    const found = await lines("invocations", "list", ...words);
    assert.deepEqual(
      found.map((summary) => summary.id),
      [id],
      words.join(" "),
    );
  }
  assert.deepEqual(await lines("invocations", "list", "counter/listed", "--status", "paused"), []);
  assert.equal((await lines("invocations", "list", "--limit", "1")).length, 1);
  const cut = await run("invocations", "list", "--limit", "1");
  assert.match(cut.stdout, /^ID +TARGET +STATUS +CREATED +NOTE\n\S+ +\S+.*\n$/);
  assert.match(cut.stderr, /More invocations are available/);
  assert.ok((await lines("invocations", "list", "--all")).length > 1);
  assert.match((await run("invocations", "list", "counter/nobody")).stderr, /No matching invocations/);

  const shown = await run("invocations", "describe", id.slice(0, -3));
  assert.match(shown.stdout, new RegExp(`^${id}  counter/listed/add\\n\\nStatus +completed\\n`));
  assert.match(shown.stdout, /Journal \(\d+ entries\)\n *# +COMMAND +TYPE/);
  await refused(3, "invocation-not-found", "invocations", "describe", "inv_1zzzzzz");
  await send("counter/listed/add", "1");
  const ambiguous = await refused(4, "invocation-id-ambiguous", "invocations", "describe", id.slice(0, 14));
  assert.equal(ambiguous.details.candidates[0].target, "counter/listed/add");
  await refused(2, "usage", "invocations", "list", "nobody/x");
  await refused(2, "usage", "invocations", "list", "greeter/gret");
});

test("invocations: failure groups, and the invocations in a group", async () => {
  for (const _time of [1, 2]) await run("call", "greeter/fail");
  const { items } = await json("invocations", "failures", "greeter/fail", "--after", "1h");
  assert.deepEqual([items.length, items[0].message], [1, "not today"]);
  assert.match(await text("invocations", "failures"), /greeter\/fail +not today/);
  const found = await lines("invocations", "list", "--failure-group", items[0].id);
  assert.equal(found.length, items[0].count);
  await refused(2, "usage", "invocations", "failures", "--after", "soon");
});

test("invocations: with --watch, a command prints its result again after a change", async () => {
  const words = ["invocations", "count", "counter/watched", "--watch", "--json"];
  await using watching = new HoldfastProcess(words, { environment });
  const total = (count: number) =>
    watching.line(
      `${count} invocations`,
      (line) => (line.endsWith("}") && JSON.parse(line).total === count) || undefined,
    );
  await total(0);
  await send("counter/watched/add", "1");
  await total(1);
});

test("invocations: count by group, with and without a filter", async () => {
  const ids = [await send("sleeper/nap", '"1d"'), await send("sleeper/nap", '"1d"')];
  for (const id of ids) await untilStatus(id, "suspended");
  const naps = await json("invocations", "count", "sleeper/nap", "--status", "suspended");
  assert.partialDeepStrictEqual(naps.items, [{ status: "suspended", count: naps.total }]);
  assert.ok(naps.total >= ids.length);
  const table = await run("invocations", "count", "--by", "handler");
  assert.match(table.stdout, /^HANDLER +COUNT\n(.*\n)*sleeper\/nap +\d+\n/);
  assert.match(table.stderr, /^\d+ total\n$/);
  const wrong = await run("invocations", "count", "--by", "servce");
  assert.match(wrong.stderr, /cannot be counted by "servce"(.|\n)*service/);
  for (const id of ids) await json("invocations", "kill", id);
});

test("cancel, kill, pause, resume and purge one invocation", async () => {
  const [cancelled, killed] = await Promise.all([send("sleeper/nap", '"1d"'), send("sleeper/nap", '"1d"')]);
  await Promise.all([untilStatus(cancelled, "suspended"), untilStatus(killed, "suspended")]);
  assert.match(await text("invocations", "pause", cancelled), /paused\n$/);
  assert.equal((await json("invocations", "pause", cancelled)).outcome, "unchanged");
  assert.equal((await json("invocations", "resume", cancelled, "--on", "keep")).outcome, "done");
  await json("invocations", "cancel", cancelled);
  await untilStatus(cancelled, "completed");
  assert.match(await text("invocations", "list", cancelled), / {2}cancelled {2}/);
  assert.equal(await text("invocations", "kill", killed), `${killed} killed\n`);
  await refused(4, "invocation-completed", "invocations", "kill", killed);
  assert.equal((await json("invocations", "purge", killed, "--journal-only")).outcome, "done");
  assert.equal((await json("invocations", "describe", killed)).journalKept, false);
  assert.equal((await json("invocations", "purge", killed)).outcome, "done");
  await refused(3, "invocation-not-found", "invocations", "purge", killed);
});

test("restart creates a new invocation, and reschedule changes the start time", async () => {
  const id = await send("greeter/greet", '{"name":"Eve"}');
  await json("invocations", "attach", id);
  const restarted = await json("invocations", "restart", id);
  assert.equal(await json("invocations", "attach", restarted.newInvocationId), "Hello Eve");
  await refused(1, "restart-point-invalid", "invocations", "restart", id, "--from", "99");
  const later = await json("send", "greeter/greet", '{"name":"Late"}', "--delay", "3d");
  assert.ok(Date.parse(later.executionTime) > Date.now());
  assert.match(await text("invocations", "list", later.invocationId), /scheduled .* starts in (3d|2d 23h)/);
  assert.equal(
    (await json("invocations", "reschedule", later.invocationId, "--delay", "5d")).outcome,
    "done",
  );
  await json("invocations", "reschedule", later.invocationId);
  assert.equal(await json("invocations", "attach", later.invocationId), "Hello Late");
});

test("an action on several invocations asks for confirmation, runs on all and reports failures", async () => {
  const ids = await Promise.all(Array.from({ length: 6 }, () => send("sleeper/nap", '"1d"')));
  await Promise.all(ids.map((id) => untilStatus(id, "suspended")));
  const asked = await run("invocations", "cancel", "sleeper");
  assert.equal(asked.code, 2);
  assert.match(asked.stderr, /Confirmation required: Cancel \d invocations\?/);

  const looked = await run("invocations", "kill", "sleeper/nap", "--status", "suspended", "--dry-run");
  assert.match(looked.stdout, /\n\d would be killed\.\n$/);
  const [first = "", second = "", ...rest] = ids;
  const named = await run("invocations", "kill", first, second, "inv_1zzzzzzz", "-y");
  assert.equal(named.code, 1);
  assert.match(named.stdout, /2 of 3 killed\./);
  assert.match(named.stderr, /1 failed:\n {2}inv_1zzzzzzz .*\(invocation-not-found\)/);
  const limited = await json("invocations", "kill", "sleeper", "--limit", "1", "--status", "suspended", "-y");
  assert.deepEqual([limited.matched, limited.done], [1, 1]);
  const all = await json("invocations", "kill", "sleeper", "-y");
  assert.equal(all.done, all.matched);
  assert.ok(all.done >= rest.length - 1);
  assert.equal((await json("invocations", "kill", "sleeper", "-y")).matched, 0);
  assert.match(await text("invocations", "resume", "sleeper"), /No matching .* statuses match: paused\./);
});

test("a restart avoids duplicate work and shows in advance what it will repeat", async () => {
  const caller = await send("sleeper/relay");
  await untilStatus(caller, "completed");
  const [callee] = (await json("invocations", "describe", caller)).callees;
  const words = ["invocations", "restart", caller, callee.id];
  const plan = await run(...words, "--dry-run");
  assert.match(plan.stdout, /\n1 would be restarted\.\n$/);
  assert.match(plan.stderr, new RegExp(`^1 skipped:\n {2}${callee.id} {2}its upstream caller ${caller}`));
  const restarted = await run(...words, "-y");
  assert.match(restarted.stdout, new RegExp(`^${caller} restarted as inv_1\\w+\n1 of 2 restarted\\.\n$`));
  const all = await json("invocations", "restart", "sleeper/relay", "--repeat", "-y", "--limit", "1");
  assert.deepEqual([all.done, all.leftOutCount, all.restarted.length], [1, 0, 1]);

  const id = await send("sleeper/nap", '"1d"');
  await untilStatus(id, "suspended");
  await json("invocations", "kill", id);
  const one = await run("invocations", "restart", id, "--dry-run");
  assert.match(one.stderr, /^STEP .*\nlie down .* run it again/);
});

test("failed workflows restart from the failed step or with an edited result, and can be compared", async () => {
  await send("deploy/failed@1/run", '"x"');
  await json("promises", "reject", "deploy/failed@1", "approval", "no");
  const [{ id }] = await lines("invocations", "list", "deploy/failed@1");
  await untilStatus(id, "completed");
  const workflow = ["invocations", "restart", "deploy/failed@1", "--result", "failure", "--from", "failed"];
  const told = await run(...workflow, "--dry-run");
  assert.match(told.stdout, /\n1 would be restarted\.\n$/);
  assert.match(told.stderr, /^ {2}1 {2}promise `approval` failed\. Warning: .* use a new workflow key\n/);
  const restarted = await json(...workflow, "-y");
  const [{ newInvocationId }] = restarted.restarted;
  // The promise stays rejected, so its result has to be edited.
  await untilStatus(newInvocationId, "completed");
  const { journal } = await json("invocations", "describe", newInvocationId);
  const asked = journal.find(({ type }: { type: string }) => type === "GetPromise").commandIndex;
  await refused(2, "usage", "invocations", "restart", newInvocationId, "--edit", "yes");
  const edited = await json("invocations", "restart", newInvocationId, "--edit", `${asked}={"ok":true}`);
  await json("invocations", "attach", edited.newInvocationId);
  const compared = await run("invocations", "compare", edited.newInvocationId);
  assert.match(compared.stdout, /GetPromise approval .* failed in the first run\n/);
});

test("state: list, get, set, patch, clear", async () => {
  await json("call", "counter/stated/add", "5");
  assert.deepEqual((await json("state", "get", "counter/stated")).entries, { value: 5 });
  assert.equal(await json("state", "get", "counter/stated", "value"), 5);
  assert.match(
    await text("state", "get", "counter/stated"),
    /version 1, not locked\nNAME +VALUE\nvalue +5\n/,
  );
  assert.match(
    (await refused(3, "state-entry-not-found", "state", "get", "counter/stated", "vale")).hint,
    /"value"/,
  );

  assert.equal((await json("state", "set", "counter/stated", "value=7", 'label="x"')).version, 2);
  await refused(
    4,
    "state-version-conflict",
    "state",
    "set",
    "counter/stated",
    "value=8",
    "--expect-version",
    "1",
  );
  assert.equal(await json("call", "counter/stated/add", "1"), 8);
  await json("state", "patch", "counter/stated", '{"extra":{"a":1}}', "--remove", "label");
  assert.deepEqual((await json("state", "get", "counter/stated")).entries, { value: 8, extra: { a: 1 } });
  await json("state", "patch", "counter/stated", '{"value":1}', "--replace");
  assert.deepEqual((await json("state", "get", "counter/stated")).entries, { value: 1 });

  await json("state", "set", "counter/large", `id={"$raw":"${btoa("9007199254740993")}"}`);
  assert.match(await text("state", "get", "counter/large", "--json"), /"id":9007199254740993\b/);

  const keys = (await lines("state", "list", "counter", "--all")).map(({ key }) => key);
  assert.ok(keys.includes("stated"));
  assert.match((await run("state", "list", "counter", "--limit", "1")).stderr, /More keys are available/);
  await refused(2, "usage", "state", "clear", "counter/stated");
  await json("state", "set", "counter/stated", "other=1");
  await json("state", "clear", "counter/stated", "other");
  assert.deepEqual((await json("state", "get", "counter/stated")).entries, { value: 1 });
  await json("state", "clear", "counter/stated", "-y");
  assert.deepEqual((await json("state", "get", "counter/stated")).entries, {});
  await refused(1, "state-not-allowed", "state", "get", "greeter/x");
});

test("state queue shows which invocation holds a key, what it waits for and how to unblock it", async () => {
  const [holder, next] = [await send("locked/k/hold"), await send("locked/k/hold")];
  const { awakeable } = await until(async () =>
    (await json("promises", "list")).find((each: Json) => each.awakeable),
  );
  const stdout = await text("state", "queue", "locked/k");
  assert.match(
    stdout,
    /^"locked\/k" is held by locked\/k\/hold, which is waiting for sleeper\/hold, which is waiting for awakeable/,
  );
  assert.match(stdout, new RegExp(`${holder}.*Queue \\(1\\).*${next}`, "s"));
  assert.match(await text("invocations", "describe", next), /Cause +"locked\/k" is held by/);
  assert.equal((await lines("state", "list"))[0].key, "k");
  assert.match(await text("state", "list", "--prefix", "k"), /1 +locked\/k +hold/);
  assert.match(await text("promises", "list"), /sleeper\/hold/);
  assert.equal(await text("promises", "resolve", awakeable, '"done"'), "settled\n");
  await refused(4, "promise-already-completed", "promises", "reject", awakeable, "too late");
  await refused(2, "usage", "promises", "resolve", awakeable, "name", "1");
  await refused(2, "usage", "promises", "resolve", "deploy/shop@42");
  assert.equal(await json("invocations", "attach", holder), "done");
  await json("invocations", "kill", next);
});

test("promises: list, peek, resolve, reject", async () => {
  const id = await send("deploy/shop@42/run", '"shop"');
  await until(async () =>
    (await json("promises", "list", "deploy/shop@42")).some(({ waiting }: Json) => waiting[0] === id),
  );
  const listed = await run("promises", "list", "deploy/shop@42");
  assert.match(listed.stdout, /approval +pending +awaited by inv_1/);
  assert.match(await text("invocations", "list", id), / waiting for promise "approval" \(\w+ so far\)\n$/);
  assert.equal((await json("promises", "peek", "deploy/shop@42", "approval")).status, "pending");
  await refused(1, "input-invalid", "promises", "resolve", "deploy/shop@42", "approval", '{"ok":1}');
  const resolved = await json("promises", "resolve", "deploy/shop@42", "approval", '{"ok":true}');
  assert.deepEqual(resolved, { settled: "now", status: "resolved", value: { ok: true } });
  assert.equal(await json("invocations", "attach", id), "shop live");
  const again = await json("promises", "resolve", "deploy/shop@42", "approval", '{"ok":true}');
  assert.equal(again.settled, "already");
  await refused(
    4,
    "promise-already-completed",
    "promises",
    "reject",
    "deploy/shop@42",
    "approval",
    "too late",
  );
  assert.match(await text("promises", "peek", "deploy/shop@42", "approval"), /Value +\{"ok":true\}/);

  await send("deploy/mail@1/run", '"mail"');
  const rejected = await run("promises", "reject", "deploy/mail@1", "smoke", "it burns");
  assert.deepEqual([rejected.code, rejected.stdout], [0, "rejected with 500: it burns\n"]);
  await refused(3, "promise-not-found", "promises", "peek", "deploy/shop@42", "aproval");
  await refused(3, "workflow-not-found", "promises", "list", "deploy/nobody");

  assert.equal((await json("promises", "peek", "deploy/early@1", "approval")).status, "pending");
  await json("promises", "resolve", "deploy/early@1", "approval", '{"ok":true}');
  const early = await run("promises", "list", "deploy/early@1");
  assert.match(early.stdout, /approval +resolved .*\{"ok":true\}/);
  assert.match(early.stderr, /has not started.* in (1d|23h \d+m)/);
  assert.equal(await json("call", "deploy/early@1/run", '"early"'), "early live");

  const scope = ["--scope", "acme"] as const;
  await json("promises", "resolve", "deploy/early@2", "approval", '{"ok":false}', ...scope);
  assert.equal((await json("promises", "peek", "deploy/early@2", "approval")).status, "pending");
  assert.equal((await json("promises", "list", "deploy/early@2", ...scope))[0].status, "resolved");
  assert.equal(await json("call", "deploy/early@2/run", '"early"', ...scope), "early rejected");
});

test("rules: set, list, delete, and the invocations that wait for a rule", async () => {
  const set = await run("rules", "set", "tenant/", "--concurrency", "1", "--description", "one by one");
  assert.deepEqual([set.code, set.stdout], [0, "tenant: 1\n"]);
  const first = await send("sleeper/stay", "--scope", "tenant", "--limit-key", "a");
  const second = await send("sleeper/stay", "--scope", "tenant", "--limit-key", "b");
  const listed = await run("rules", "list");
  assert.match(
    listed.stdout,
    /^PATTERN +LIMIT +SCOPES +RUNNING +WAITING +DESCRIPTION\ntenant +1 +1 +1 +1 +one by one\n$/,
  );
  const described = await run("invocations", "describe", second);
  assert.match(described.stdout, /\nStatus +ready\n[^]*\nScope +tenant\nLimit key +b\n/);
  assert.match(described.stdout, /\nReason +first in the queue of rule "tenant" \(1 at a time\)/);
  const waiting = await lines("invocations", "list", "--scope", "tenant", "--status", "ready");
  assert.deepEqual(
    waiting.map(({ id }) => id),
    [second],
  );
  await refused(4, "limit-rule-conflict", "rules", "set", "tenant", "--unlimited", "--expect-version", "0");
  assert.equal((await json("rules", "set", "tenant", "--concurrency", "1", "--disabled")).disabled, true);
  await untilStatus(second, "running");
  assert.match(await text("rules", "list"), /\ntenant +disabled +0 +0 +0 *\n$/);
  assert.equal(await text("rules", "delete", "tenant"), "tenant removed\n");
  await refused(3, "limit-rule-not-found", "rules", "delete", "tenant");
  await refused(1, "limit-rule-invalid", "rules", "set", "a*", "--unlimited");
  await refused(2, "usage", "rules", "set", "tenant");
  await refused(2, "usage", "rules", "set", "tenant", "--unlimited", "--concurrency", "1");
  assert.deepEqual(await json("rules", "list"), []);
  for (const id of [first, second]) await json("invocations", "kill", id);
});

test("health, limits, config and version describe the server", async () => {
  const health = await json("health", "--counts");
  assert.equal(health.status, "ok");
  assert.ok(health.invocations.completed > 0);
  assert.match(await text("health"), /^Status +ok\n/);
  await refused(4, "not-clustered", "cluster");
  const limits = await json("limits");
  assert.ok(limits.some(({ configKey }: { configKey: string }) => configKey === "ingress.bodyBytesMax"));
  assert.match(await text("limits"), /\ningress\.bodyBytesMax +10 MiB +default +body-too-large /);
  const settings = await text("config");
  assert.match(settings, /\ningress\.port +0 +argument /);
  assert.match(settings, /\nretention\.journal +1d +default /);
  const version = await json("version", "--server");
  assert.equal(version.server.version, version.version);
  assert.deepEqual(version.deployedSdks, [`holdfast-sdk-typescript/${version.version}`]);
  assert.match(
    await text("version", "--server"),
    /^server .* build \w+, storage format \d+\)\nhandlers holdfast-sdk/m,
  );
});

test("a reader that closes the pipe is not an error", async () => {
  const child = new HoldfastProcess(["invocations", "list", "--all"], {
    environment,
    closeOutput: true,
  });
  assert.equal((await child.ended).code, 0);
});
