/** A check wakes each invocation in simulation, and compares the new code with the current code. */

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { compatibilityCaveats, finalVerdict, COMPATIBLE_VERDICT } from "@holdfast/protocol";
import { handler, object, serve, service, TerminalError, workflow } from "@holdfast/sdk";
import { TemporaryDirectory, until, type Json } from "@holdfast/testkit";
import { z } from "zod";

import { LocalClient } from "../../../hosts/embedded/local-client.ts";
import { createTestEngine } from "../../../hosts/embedded/test-engine.ts";
import { loadConfig } from "../../../hosts/standalone/config.ts";
import { startServer } from "../../../hosts/standalone/server.ts";
import { runCompatCheck } from "./compatibility-check.ts";

let executed = 0;
const work = () => ({ id: (executed += 1) });
const fail = (message: string): never => {
  throw new TerminalError(message);
};
const approval = (name: string, onTimeout: () => unknown) => async (ctx) => {
  const response = await ctx.signal(name, { timeout: "3d" });
  if (!response.ok) return onTimeout();
  return ctx.run("ship", work);
};
const late = () => fail("not approved in time");
const afterSleep = (then: (ctx) => unknown) => async (ctx) => {
  await ctx.sleep("3d");
  return then(ctx);
};
const step = (ctx) => ctx.run("ship", work);
const scanned = (ctx) => ctx.signal("scanned");
const paid = (then: (ctx) => unknown) => async (ctx) => {
  await ctx.run("pay", work, { undo: work });
  return then(ctx);
};
const mails = (count: number) => async (ctx) => {
  for (let n = 0; n < count; n++) await ctx.run("mail", work);
  return ctx.signal("scanned");
};
const callee = { service: "cases", handler: "callee", kind: "plain" };
const race =
  (...names: string[]) =>
  (ctx) =>
    Promise.race(names.map((name) => ctx.signal(name)));

type Case = {
  readonly old: (ctx, input) => unknown;
  readonly next: (ctx, input) => unknown;
  /** The expected verdict and its cause. */
  readonly expected: string;
  /** The expected verdict when the current code is unreachable. Default: `expected`. */
  readonly alone?: string;
  readonly signal?: string;
  readonly isDelayed?: true;
  readonly waitsInMemory?: true;
};

const CASES: Record<string, Case> = {
  "a field that stored data lacks, after a sleep": {
    old: afterSleep(step),
    next: async (ctx, input) => afterSleep(() => input.address.zip)(ctx),
    expected: "incompatible throws",
  },
  "a field that a delayed call lacks": {
    old: step,
    next: async (_ctx, input) => input.address.zip,
    isDelayed: true,
    expected: "incompatible throws",
  },
  "a new TerminalError after a sleep, before an undo": {
    old: paid(afterSleep(step)),
    next: paid(afterSleep(() => fail("a country is required"))),
    expected: "incompatible throws",
    alone: "unknown no-baseline",
  },
  "a new TerminalError before the wait": {
    old: paid(scanned),
    next: paid(() => fail("a country is required")),
    expected: "incompatible throws",
  },
  "a new TerminalError after a send and a clock read": {
    old: afterSleep(step),
    next: afterSleep(async (ctx) => {
      await ctx.send({ service: "mail", handler: "send", kind: "plain" }, null);
      if ((await ctx.date.now()) > Date.now() + 2 * 86_400_000) fail("expired");
    }),
    expected: "incompatible throws",
    alone: "unknown no-baseline",
  },
  "a return after a sleep": { old: afterSleep(step), next: afterSleep(() => 1), expected: "compatible" },
  "a timeout that throws in both versions": {
    old: approval("approved", late),
    next: approval("approved", late),
    expected: "compatible",
    alone: "unknown no-baseline",
  },
  "a timeout that now throws": {
    old: approval("approved", () => "expired"),
    next: approval("approved", late),
    expected: "incompatible throws",
    alone: "unknown no-baseline",
  },
  "the error of a timeout, now without the wait": {
    old: afterSleep(approval("approved", late)),
    next: afterSleep(late),
    expected: "incompatible throws",
    alone: "unknown no-baseline",
  },
  "a timeout that throws another error": {
    old: approval("approved", late),
    next: approval("approved", () => fail("no approver")),
    expected: "unknown throws",
    alone: "unknown no-baseline",
  },
  "a rollback from code that crashes at the timeout": {
    old: approval("approved", () => (undefined as Json).reason),
    next: approval("approved", late),
    expected: "compatible",
    alone: "unknown no-baseline",
  },
  "a new timeout for a wait": {
    old: (ctx) => ctx.signal("approved"),
    next: approval("approved", late),
    expected: "unknown throws",
    alone: "unknown no-baseline",
  },
  "timers that fire in the order of their due times": {
    old: (ctx) => Promise.race([ctx.sleep("3d"), ctx.sleep("2d")]),
    next: (ctx) => Promise.race([ctx.sleep("3d").then(() => fail("too early")), ctx.sleep("2d")]),
    expected: "compatible",
  },
  "an endless loop of sleeps": {
    old: afterSleep(step),
    next: async (ctx) => {
      for (;;) await ctx.sleep("3d");
    },
    expected: "compatible",
  },
  "a renamed signal with a timeout": {
    old: approval("approved", late),
    next: approval("accepted", late),
    expected: "incompatible other-wait",
  },
  "a renamed signal after a new sleep": {
    old: scanned,
    next: afterSleep((ctx) => ctx.signal("arrived")),
    expected: "incompatible other-wait",
  },
  "a renamed signal after a new step": {
    old: scanned,
    next: async (ctx) => [await step(ctx), await ctx.signal("arrived")],
    expected: "unknown other-wait",
  },
  "the same signal after a new step": {
    old: scanned,
    next: async (ctx) => [await step(ctx), await ctx.signal("scanned")],
    expected: "unknown other-wait",
  },
  "the same signal after a guarded new step": {
    old: scanned,
    next: async (ctx) => [ctx.since("ship") && (await step(ctx)), await scanned(ctx)],
    expected: "compatible",
  },
  "a removed wait before a return": { old: scanned, next: async () => 1, expected: "unknown other-wait" },
  "an awakeable that is no longer awaited before a step": {
    old: async (ctx) => [await ctx.awakeable().promise, await step(ctx)],
    next: async (ctx) => [ctx.awakeable(), await step(ctx)],
    expected: "unknown other-wait",
  },
  "a new sleep and step before a pending sleep in another function": {
    old: afterSleep(step),
    next: async (ctx) => [await ctx.sleep("1d"), await ctx.run("nudge", work), await afterSleep(step)(ctx)],
    expected: "unknown other-wait",
  },
  "a shorter timeout": {
    old: async (ctx) => [await ctx.signal("paid", { timeout: "3d" }), await step(ctx)],
    next: async (ctx) => [await ctx.signal("paid", { timeout: "1d" }), await step(ctx)],
    expected: "compatible",
  },
  "a pending sleep that gets a name with a guard": {
    old: afterSleep(step),
    next: async (ctx) => [await ctx.sleep("3d", ctx.since("grace") ? "grace" : undefined), await step(ctx)],
    expected: "compatible",
  },
  "a new wait with a timeout, whose signal has arrived, before a pending sleep": {
    old: afterSleep(step),
    next: async (ctx) => [
      await ctx.signal("paid", { timeout: "1d" }),
      await step(ctx),
      await ctx.sleep("3d"),
    ],
    signal: "paid",
    expected: "unknown other-wait",
  },
  "a shorter last sleep": {
    old: (ctx) => ctx.sleep("3d"),
    next: (ctx) => ctx.sleep("1d"),
    expected: "compatible",
  },
  "a new sleep and step before a pending sleep": {
    old: afterSleep(step),
    next: async (ctx) => [await ctx.sleep("1d"), await ctx.run("nudge", work), await ctx.sleep("3d")],
    expected: "unknown other-wait",
  },
  "a new sleep before a pending sleep in another function": {
    old: afterSleep(step),
    next: async (ctx) => [await ctx.sleep("1d"), await afterSleep(step)(ctx)],
    expected: "unknown other-wait",
  },
  "a shorter named sleep": {
    old: async (ctx) => [await ctx.sleep("3d", "grace"), await step(ctx)],
    next: async (ctx) => [await ctx.sleep("1d", "grace"), await step(ctx)],
    expected: "compatible",
  },
  "a signal that has left a race": {
    old: race("yes", "no"),
    next: race("yes"),
    expected: "incompatible other-wait",
  },
  "a signal that has joined a race": { old: race("yes"), next: race("yes", "no"), expected: "compatible" },
  "a renamed signal of a run that waits in memory": {
    old: scanned,
    next: (ctx) => ctx.signal("arrived"),
    waitsInMemory: true,
    expected: "incompatible other-wait",
    alone: "unknown no-baseline",
  },
  "a signal that has arrived and is no longer taken": {
    old: afterSleep(scanned),
    next: afterSleep((ctx) => ctx.signal("arrived")),
    signal: "scanned",
    expected: "incompatible other-wait",
    alone: "unknown no-baseline",
  },
  "a signal that has arrived and lacks a field": {
    old: afterSleep(scanned),
    next: afterSleep(async (ctx) => (await scanned(ctx)).depot),
    signal: "scanned",
    expected: "incompatible throws",
  },
  "a removed undo and a new error": {
    old: paid(afterSleep(step)),
    next: async (ctx) => [await ctx.run("pay", work), await afterSleep(late)(ctx)],
    expected: "incompatible throws",
    alone: "unknown no-baseline",
  },
  "a removed undo and a timeout that throws in both versions": {
    old: paid(approval("approved", late)),
    next: async (ctx) => [await ctx.run("pay", work), await approval("approved", late)(ctx)],
    expected: "unknown undo-removed",
    alone: "unknown no-baseline",
  },
  "another step with the name of a completed one": {
    old: mails(1),
    next: mails(2),
    expected: "unknown other-wait",
  },
  "a call whose input the callee's new schema rejects": {
    old: afterSleep((ctx) => ctx.call(callee, {})),
    next: afterSleep((ctx) => ctx.call(callee, {})),
    expected: "incompatible schema",
  },
  "a send whose input the callee's new schema rejects": {
    old: afterSleep((ctx) => void ctx.send(callee, {})),
    next: afterSleep((ctx) => void ctx.send(callee, {})),
    expected: "incompatible schema",
  },
  "a send with the callee's new field": {
    old: afterSleep((ctx) => void ctx.send(callee, {})),
    next: afterSleep((ctx) => void ctx.send(callee, { region: "eu" })),
    expected: "compatible",
  },
  "a call to a handler that is gone": {
    old: afterSleep(step),
    next: afterSleep((ctx) => ctx.call({ service: "cases", handler: "gone", kind: "plain" }, null)),
    expected: "incompatible handler-gone",
  },
};

const entries = Object.entries(CASES);
const casesService = (version: "old" | "next") =>
  service(
    "cases",
    Object.fromEntries([
      [
        "callee",
        handler({ input: z.object(version === "old" ? {} : { region: z.string() }) }, async () => {}),
      ],
      ...entries.map(([, each], n) => [
        `case${n}`,
        handler({ inactivityTimeout: each.waitsInMemory ? "1h" : 0 }, each[version] as never),
      ]),
    ]),
  );

describe("a check of new code", () => {
  const opened = new AsyncDisposableStack();
  const ids: string[] = [];
  let server, oldEndpoint, nextUrl: string;
  const post = async (path: string, body: object) => {
    const init = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    return (await (await fetch(server.adminUrl + path, init)).json()) as Json;
  };
  const served = async (...services) => {
    const endpoint = await serve({ services, port: 0, log() {} });
    opened.defer(() => endpoint.close());
    return endpoint;
  };
  const rowOf = (id: string) => server.engine.tables.invocations.get(id);
  const verdictsIn = ({ groups }) =>
    Object.fromEntries(
      entries.map(([name], n) => {
        const group = groups.find((each) => each.handler === `case${n}`);
        return [name, group === undefined ? "compatible" : `${group.verdict} ${group.cause}`];
      }),
    );

  before(async () => {
    const { path: data } = opened.use(new TemporaryDirectory());
    const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
    server = await startServer({ config, onLog: () => {} });
    opened.defer(() => server.close());
    const old: Json = casesService("old");
    oldEndpoint = await served(old);
    nextUrl = (await served(casesService("next"))).url;
    await post("/deployments", { url: oldEndpoint.url });
    const client = new LocalClient(server.engine);
    for (const [n, [, { isDelayed, waitsInMemory, signal }]] of entries.entries()) {
      const { invocationId: id } = await client.send(old[`case${n}`], {}, isDelayed ? { delay: "3d" } : {});
      ids.push(id);
      await until(
        () => rowOf(id).status === (isDelayed ? "scheduled" : waitsInMemory ? "running" : "suspended"),
      );
      if (signal !== undefined)
        await server.engine.propose({
          kind: "signal",
          id,
          name: signal,
          result: { kind: "void" },
          cause: "",
        });
    }
  });
  after(() => opened.disposeAsync());

  it("finds what would happen up to the next step, and executes nothing", async () => {
    const [steps, lengths] = [executed, ids.map((id) => rowOf(id).journalLength)];
    const report = await post("/check", { url: nextUrl });
    assert.deepEqual(
      verdictsIn(report),
      Object.fromEntries(entries.map(([name, each]) => [name, each.expected])),
    );
    assert.deepEqual([executed, ids.map((id) => rowOf(id).journalLength)], [steps, lengths]);
    assert.deepEqual(
      [report.compatible, report.incompatible, report.unknown, report.upToWait],
      [report.goOn, report.stop, report.cannotTell, 6],
    );
    assert.match(
      compatibilityCaveats(report).join(),
      /does not cover: .*step results without an output schema/,
    );
  });

  it("reports unchanged code as compatible, and counts the invocations that fail with both versions", async () => {
    const report = await post("/check", { url: (await served(casesService("old"))).url });
    assert.deepEqual(
      [report.compatible, report.groups, report.alreadyFailing.count],
      [entries.length, [], 1],
    );
  });

  it("does not compare the code at a registered address with itself", async () => {
    const verdicts = verdictsIn(await post("/check", { url: oldEndpoint.url }));
    assert.equal(verdicts["a timeout that throws in both versions"], "unknown no-baseline");
  });

  it("reports unknown if the verdict depends on current code that is unreachable", async () => {
    await oldEndpoint.close();
    const inMemory = ids[entries.findIndex(([, each]) => each.waitsInMemory)] ?? "";
    await until(() => rowOf(inMemory).status !== "running");
    const expected = Object.fromEntries(entries.map(([name, each]) => [name, each.alone ?? each.expected]));
    // The process may suspend its attempts before it stops.
    if (rowOf(inMemory).status === "suspended")
      expected["a renamed signal of a run that waits in memory"] = "incompatible other-wait";
    assert.deepEqual(verdictsIn(await post("/check", { url: nextUrl })), expected);
  });

  it("checks the schedules that the new code does not replace", async () => {
    const schedule = { cron: "0 2 1 1 *" };
    const none = async () => {};
    const reports = {
      gone: none,
      strict: none,
      reads: none,
      same: none,
      declared: handler({ schedule }, none),
    };
    await post("/deployments", {
      url: (await served(service("reports", reports), service("keyed", { go: none }))).url,
    });
    for (const target of ["reports/gone", "reports/strict", "reports/reads", "reports/same", "keyed/go"]) {
      const [name, method] = target.split("/");
      const settings = { service: name, handler: method, input: { customer: "acme" }, ...schedule };
      const change = { op: "create", settings, replace: false, paused: false };
      assert.ok((await server.engine.propose({ kind: "change-schedule", name: method, change })).ok);
    }
    const next = service("reports", {
      strict: handler({ input: z.object({ region: z.string() }) }, none),
      reads: async (_ctx, input: Json) => input.region.code,
      same: none,
    });
    const { url } = await served(next, object("keyed", { go: none }));
    const { schedules } = await post("/check", { url });
    assert.deepEqual(schedules.findings.map(({ name, cause }) => `${name} ${cause}`).toSorted(), [
      "go handler-kind",
      "gone handler-gone",
      "reads throws",
      "strict schema",
    ]);
    assert.deepEqual([schedules.total, schedules.compatible, schedules.incompatible], [5, 1, 4]);
  });

  it("does not accept an error as preexisting if the baseline code replaced earlier code at its address", async () => {
    const next: Json = casesService("next");
    // The server cannot see which code serves an address, so a forced registration counts as a replacement.
    const { url } = await served(next, service("nightly", { run: async (_ctx, input: Json) => input.a.b }));
    await post("/deployments", { url });
    const names = [
      "a field that a delayed call lacks",
      "a new TerminalError after a sleep, before an undo",
      "a timeout that now throws",
    ];
    const filter = { ids: [] as string[] };
    for (const name of names) {
      const target = next[`case${Object.keys(CASES).indexOf(name)}`];
      const sent = await new LocalClient(server.engine).send(
        target,
        {},
        name === names[0] ? { delay: "3d" } : {},
      );
      await until(() => ["scheduled", "suspended"].includes(rowOf(sent.invocationId).status));
      filter.ids.push(sent.invocationId);
    }
    const settings = { service: "nightly", handler: "run", input: {}, cron: "0 2 1 1 *" };
    const change = { op: "create", settings, replace: false, paused: false };
    assert.ok((await server.engine.propose({ kind: "change-schedule", name: "nightly", change })).ok);
    const { deployment } = server.engine.tables.service("nightly");
    const schedules = async () => await post("/check", { deployment, filter: { service: "nightly" } });
    assert.equal((await post("/check", { deployment, filter })).alreadyFailing.count, 2);
    assert.match(
      compatibilityCaveats(await schedules()).join(),
      /1 compatible schedule throws the same error.*: nightly/,
    );

    await post("/deployments", { url, force: true });
    for (const code of [{ deployment }, { url: nextUrl }]) {
      const verdicts = verdictsIn(await post("/check", { ...code, filter }));
      assert.deepEqual(
        names.map((name) => verdicts[name]),
        ["incompatible throws", "unknown no-baseline", "compatible"],
      );
    }
    assert.equal((await schedules()).schedules.incompatible, 1);
  });
});

it("serves stored state and settled promises to the look-ahead", async () => {
  const version = (read: (value: Json) => unknown) =>
    workflow("order", { promises: { paid: z.any() } }, async (ctx, source: string) => {
      ctx.state.set("cart", { items: 2 });
      await ctx.sleep("3d");
      return read(source === "state" ? await ctx.state.get("cart") : await ctx.promise("paid"));
    });
  const old = version((value) => value.items);
  await using first = await createTestEngine({ services: [old], log() {} });
  for (const source of ["state", "promise"]) await first.workflow(old, source).submit(source);
  await first.promise(old, "promise", "paid").resolve({ items: 2 });
  await first.settle();
  const check = ({ engine }) =>
    runCompatCheck(engine, engine.tables.deployments.get(engine.tables.service("order").deployment), {
      mayBeReplaced: true,
    });
  const same = await check(first);
  assert.deepEqual([same.compatible, same.upToWait], [2, 0]);
  await using second = await first.restart([version((value) => value.items.map(String))]);
  assert.equal((await check(second)).incompatible, 2);
});

it("the verdict from an SDK that cannot look ahead is unknown", () => {
  const verdict: Json = finalVerdict(COMPATIBLE_VERDICT, undefined);
  assert.deepEqual([verdict.kind, verdict.cause], ["cannot-tell", "sdk"]);
});

it("knows the duration of a pending sleep that is not the last journal entry", async () => {
  const version = (first: string) =>
    service("shop", {
      run: async (ctx) => [await Promise.all([ctx.sleep(first), ctx.sleep("1h")]), await step(ctx)],
    });
  await using first = await createTestEngine({ services: [version("3d")], log() {} });
  await first.send(version("3d").run);
  await first.advance("2h");
  const check = ({ engine }) =>
    runCompatCheck(engine, engine.tables.deployments.get(engine.tables.service("shop").deployment));
  assert.equal((await check(first)).compatible, 1);
  await using second = await first.restart([version("1d")]);
  assert.equal((await check(second)).unknown, 1);
});
