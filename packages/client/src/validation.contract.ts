/** The rules for settings and calls that apply wherever an engine runs. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";

import { DAY } from "@holdfast/protocol";
import { object, service, workflow } from "@holdfast/sdk";

/** The settings that the suite uses, by their names on a server, with their paths in the options of an in-process engine. */
export const SETTING_PATHS = {
  "retention.idempotency": "settings.idempotencyRetentionMs",
  "retention.journal": "settings.journalRetentionMs",
  "retention.workflow": "settings.workflowRetentionMs",
  "retention.streams": "settings.streamRetentionMs",
  "retention.events": "settings.eventRetentionMs",
  "retention.diskBudgetBytes": "limits.diskBudgetBytes",
  "session.inactivityTimeout": "settings.inactivityTimeoutMs",
  "session.abortTimeout": "settings.abortTimeoutMs",
  "session.attemptsMax": "limits.attemptsMax",
  "limits.journalEntriesMax": "settings.journalEntriesMax",
  "limits.journalBytesMax": "settings.journalBytesMax",
  "limits.stateValueBytesMax": "settings.stateValueBytesMax",
  "limits.stateBytesMax": "settings.stateBytesMax",
  "limits.inboxMax": "settings.inboxMax",
  "retry.crashesMax": "limits.crashesMax",
  "retry.maxInterval": "settings.retryPolicy.maxIntervalMs",
  "retry.maxAttempts": "settings.retryPolicy.maxAttempts",
  "retry.initialInterval": "settings.retryPolicy.initialIntervalMs",
  "retry.onMaxAttempts": "settings.retryPolicy.onMaxAttempts",
};

/** Resolves to `{ client, engines, schedules, setRule }`. Warnings go to `console.warn`, except for a server's `configWarnings`. */
export type OpenHost = (t: TestContext, services: unknown[], settings: object) => Promise<object>;

const counter = object("counter", {
  add: async (ctx) => {
    const count = ((await ctx.state.get("count")) ?? 0) + 1;
    ctx.state.set("count", count);
    ctx.stream("counts").write(count);
    return count;
  },
});
const mail = service("mail", {
  deliver: async (ctx) => {
    if (ctx.attempt < 4) throw new Error("connection reset");
    return "sent";
  },
});
const signup = workflow("signup", async () => "done");
const request = service("request", { header: async (ctx, name) => ctx.headers.get(name) });
const SERVICES = [counter, mail, signup, request];

export function validationContract(name: string, open: OpenHost): void {
  settingsContract(name, open);
  test(`${name}: calls`, async (t) => {
    const host = await open(t, SERVICES, {});
    await callContract(t, host);
    await headerContract(t, host);
    await warningContract(t, host);
    await adminContract(t, host);
  });
}

function everySetting(value: unknown): object {
  return Object.fromEntries(Object.keys(SETTING_PATHS).map((key) => [key, value]));
}

async function retentionMs({ client, engines }): Promise<number> {
  const handle = await client.send(counter.add, "a", undefined, { idempotencyKey: "once" });
  assert.equal(await handle.attach(), 1);
  for (const engine of engines) await engine.checkpoint();
  const [row] = engines.flatMap(({ tables }) => tables.invocations.get(handle.invocationId) ?? []);
  return row.keptUntil - row.completedAt;
}

function settingsContract(name: string, open: OpenHost): void {
  test(`${name}: Infinity means unlimited`, async (t) => {
    const host = await open(t, SERVICES, {
      ...everySetting(Infinity),
      "retry.initialInterval": 0,
      "retry.onMaxAttempts": "kill",
    });
    assert.ok((await retentionMs(host)) > 100_000 * 365 * DAY);
    assert.equal(await host.client.call(mail.deliver), "sent");
    assert.equal(await host.client.call(signup, "ada"), "done");
  });

  test(`${name}: an undefined setting has its default, and a duration can have a unit`, async (t) => {
    const host = await open(t, SERVICES, { ...everySetting(undefined), "retention.idempotency": "7d" });
    assert.equal(await retentionMs(host), 7 * DAY);
    for (const { tables } of host.engines) assert.equal(tables.settings.retryPolicy.maxAttempts, 70);
  });

  test(`${name}: a duration string without a unit causes a warning`, async (t) => {
    const { mock } = t.mock.method(console, "warn", () => {});
    const settings = {
      "retry.initialInterval": "30",
      "retention.journal": 30,
      "retention.workflow": "30s",
      "limits.inboxMax": "30",
    };
    const host = await open(t, SERVICES, settings);
    const warnings = host.configWarnings ?? mock.calls.map((call) => call.arguments[0]);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /initialInterval.*which means 30 milliseconds/);
  });

  test(`${name}: an invalid setting prevents the start`, async (t) => {
    for (const key of Object.keys(SETTING_PATHS))
      for (const value of [Number.NaN, -1, -Infinity, "", "soon", "1M", true, 5n, {}])
        await assert.rejects(
          open(t, SERVICES, { [key]: value }),
          { code: "config-invalid" },
          `${key} ${inspect(value)}`,
        );
  });
}

async function callContract(t: TestContext, { client }): Promise<void> {
  await t.test("an invalid option starts nothing", async () => {
    for (const [option, code, values] of [
      ["idempotencyKey", "idempotency-key-invalid", [""]],
      ["idempotencyKey", "request-invalid", [Number.NaN, Infinity, {}, Promise.resolve("a"), () => "a"]],
      ["idempotencyKey", "request-invalid", [false, Symbol("a"), new Date("never"), runInNewContext("({})")]],
      ["delay", "delay-invalid", [Infinity, Number.NaN, -1, 1e300, "", "soon", "1M", {}]],
      ["scope", "scope-invalid", ["", "a b", Number.NaN, false]],
      ["limitKey", "scope-invalid", ["", "without-scope"]],
      ["priority", "queue-options-invalid", [Infinity, Number.NaN, ""]],
      ["expireAfter", "queue-options-invalid", [Infinity, Number.NaN, -1, ""]],
    ]) {
      // The HTTP client throws a TypeError for flow control options that it cannot put into a request.
      const isFlow = "admin" in client && option !== "idempotencyKey" && option !== "delay";
      const isExpected = (error): boolean => error.code === code || (isFlow && error instanceof TypeError);
      for (const value of values)
        await assert.rejects(
          client.send(counter.add, "invalid", undefined, { [option]: value }),
          isExpected,
          inspect([option, value]),
        );
    }
    assert.equal(await client.call(counter.add, "invalid"), 1);
  });

  await t.test("null and undefined mean that an option is absent", async () => {
    const names = ["idempotencyKey", "delay", "scope", "limitKey", "priority", "debounce", "headers"];
    let count = 0;
    for (const value of [null, null, undefined]) {
      const options = Object.fromEntries(names.map((option) => [option, value]));
      assert.equal(await (await client.send(counter.add, "absent", undefined, options)).attach(), ++count);
      assert.equal(await client.call(counter.add, "absent", undefined, value), ++count);
    }
    const run = client.workflow(signup, "absent", { scope: null });
    await run.submit();
    assert.equal(await run.attach(), "done");
  });

  await t.test("NaN is not a workflow key", async () => {
    await assert.rejects(async () => client.workflow(signup, Number.NaN).submit(), /key/);
  });

  await t.test("a numeric idempotency key equals its string", async () => {
    for (const idempotencyKey of [17, "17", 17n, { toString: () => "17" }])
      assert.equal(await client.call(counter.add, "numeric", undefined, { idempotencyKey }), 1);
  });
}

async function headerContract(parent: TestContext, { client }): Promise<void> {
  await parent.test("the framing headers of a forwarded request do not change the input", async () => {
    for (const framing of [
      { "content-length": "0" },
      { "Content-Length": "2" },
      { "transfer-encoding": "chunked" },
    ])
      assert.equal(await client.call(request.header, "x-a", { headers: { ...framing, "x-a": "1" } }), "1");
  });

  await parent.test("a header reaches the handler", async () => {
    assert.equal(await client.call(request.header, "x-tenant", { headers: { "X-Tenant": "acme" } }), "acme");
  });
}

let typos = 0;
/** All HTTP clients of a process share one set of reported warnings. */
const httpWarnings: string[] = [];

async function warningContract(parent: TestContext, { client }): Promise<void> {
  await parent.test("an unknown option causes one warning with the nearest name", async (t) => {
    const { mock } = t.mock.method(console, "warn", () => {});
    const typo = `idempotenceKey${++typos}`;
    for (const count of [1, 2])
      assert.equal(await client.call(counter.add, "typo", undefined, { [typo]: "a" }), count);
    assert.deepEqual(
      mock.calls.map((call) => call.arguments[0]),
      [`holdfast: call: ignoring the unknown option "${typo}". Did you mean "idempotencyKey"?`],
    );
  });

  await parent.test(
    "options and headers of the wrong type, and a padded key, cause one warning each",
    async (t) => {
      const warnings = "admin" in client ? httpWarnings : [];
      t.mock.method(console, "warn", (message) => warnings.push(message));
      let count = 0;
      for (const options of ["key", 1, ["key"], { headers: new Headers({ "x-a": "1" }) }])
        assert.equal(await client.call(counter.add, "types", undefined, options), ++count);
      await client.call(counter.add, "types", undefined, { idempotencyKey: "padded " });
      assert.equal(warnings.length, 3);
      assert.match(warnings[2], /ends with whitespace/);
      assert.match(warnings[0], /call: ignoring the options.*idempotencyKey/);
      assert.match(warnings[1], /Ignoring the option "headers"/);
    },
  );

  await parent.test("an unknown option of a workflow's handle causes a warning", async (t) => {
    const { mock } = t.mock.method(console, "warn", () => {});
    const options = { [`timeout${++typos}`]: "1h" };
    const run = client.workflow(signup, "options");
    await run.submit(undefined, options);
    await run.attach(options);
    assert.match(mock.calls.map((call) => call.arguments[0]).join(), /submit: ignoring.*attach: ignoring/);
  });
}

async function adminContract(t: TestContext, { engines, schedules, setRule }): Promise<void> {
  await t.test("a rule accepts an infinite concurrency, but NaN does not remove a limit", async () => {
    const concurrency = (): number => engines[0].tables.limitRules.get("acme").concurrency;
    await setRule("acme", { concurrency: 2, rate: null });
    for (const rule of [
      { concurrency: Number.NaN },
      { concurrency: -1 },
      { weight: Infinity },
      { expireAfter: Infinity },
      { debounceMax: Infinity },
    ])
      await assert.rejects(setRule("acme", rule), { status: 400 });
    assert.equal(concurrency(), 2);
    await setRule("acme", { concurrency: Infinity });
    assert.equal(concurrency(), undefined);
    await setRule("acme", { concurrency: Infinity, weight: 2 });
    assert.equal(concurrency(), 2 ** 32 - 1);
  });

  await t.test("a value that JSON turns into null does not reset a field of a schedule", async () => {
    await schedules.create("weekly", mail.deliver, { every: "7d", catchUp: "1h", end: Infinity });
    for (const change of [{ catchUp: Infinity }, { jitter: Number.NaN }, { end: new Date("never") }])
      await assert.rejects(schedules.update("weekly", change), { code: "request-invalid" });
  });
}
