/** Tests how scoped invocations and their limits appear in the views that Restate's tools read. */

import assert from "node:assert/strict";
import { before, describe, it, after } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { QueryHarness, type Row } from "./testing/query-harness.ts";

const forever = new Promise<string>(() => undefined);

const work = service("work", {
  hang: async (ctx) => ctx.run("stuck", () => forever),
  ask: async (ctx) => ctx.awakeable(z.string()).promise,
});
const cart = object("cart", {
  add: async (ctx, item: string) => {
    ctx.state.set("item", item);
  },
  hold: async (ctx) => ctx.run("held", () => forever),
});
const approval = workflow(
  "approval",
  { promises: { decision: z.string() } },
  async (ctx) => ctx.promise("decision"),
  {},
);

const harness = await QueryHarness.start({ after }, [work, cart, approval], {
  "session.inactivityTimeout": "50ms",
});
const ids: Record<string, string> = {};

const send = async (scope: string, path: string, input: unknown = null): Promise<string> =>
  ((await harness.call(`/restate/scope/${scope}/send${path}`, input)) as { readonly invocationId: string })
    .invocationId;

const admin = async (method: string, path: string, body?: unknown): Promise<Row> => {
  const response = await fetch(harness.server.adminUrl + path, {
    method,
    headers: { "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  assert.equal(response.status, 200, await response.clone().text());
  return (await response.json()) as Row;
};

/** Scope "s" has a concurrency of 1. It gets one running invocation, one that started and is waiting, and one not started. */
before(async () => {
  await admin("PUT", "/limits/rules", { pattern: "s", concurrency: 1, description: "one by one" });
  await admin("PUT", "/limits/rules", { pattern: "s/*", concurrency: 5 });
  await admin("PUT", "/limits/rules", { pattern: "old", disabled: true });
  const begun = await send("s", "/work/ask?limit-key=a/b");
  await harness.until(begun, "suspended");
  const running = await send("s", "/work/hang?limit-key=c");
  await harness.until(running, "running");
  const { waitingFor } = await admin("GET", `/invocations/${begun}`);
  await harness.call(`/restate/awakeables/${waitingFor[0].awakeableId}/resolve`, "yes");
  await harness.until(begun, "ready");
  const fresh = await send("s", "/work/hang");
  const [stored, holding, queued] = [
    await send("t", "/cart/ada/add", "tea"),
    await send("t", "/cart/bob/hold"),
    await send("t", "/cart/bob/add", "milk"),
  ];
  await harness.until(stored, "completed");
  const waiting = await send("t", "/approval/w/run");
  await harness.until(waiting, "suspended");
  Object.assign(ids, { begun, running, fresh, holding, queued });
});

describe("a scoped invocation", () => {
  it("is pending until it starts, and ready when it later waits for a slot", async () => {
    const named = `id IN ('${ids["begun"]}', '${ids["running"]}', '${ids["fresh"]}')`;
    const statusOf = async (view: string, where = named): Promise<Row> => {
      const rows = await harness.rows(`SELECT id, status FROM ${view} WHERE ${where}`);
      return Object.fromEntries(rows.map(({ id, status }) => [id, status]));
    };
    const { begun = "", running = "", fresh = "", queued = "" } = ids;
    assert.deepEqual(await statusOf("sys_invocation"), {
      [begun]: "ready",
      [running]: "running",
      [fresh]: "pending",
    });
    assert.deepEqual(await statusOf("sys_invocation_status"), {
      [begun]: "invoked",
      [running]: "invoked",
      [fresh]: "inboxed",
    });
    // Queries that filter by status use the index, so check that path too.
    assert.deepEqual(await statusOf("sys_invocation", "status = 'ready'"), { [begun]: "ready" });
    assert.deepEqual(await statusOf("sys_invocation", "status = 'pending'"), {
      [fresh]: "pending",
      [queued]: "pending",
    });
    assert.deepEqual(await statusOf("sys_invocation_status", "status = 'inboxed'"), {
      [fresh]: "inboxed",
      [queued]: "inboxed",
    });
  });

  it("reports what it is waiting for in the same way as invocation lists", async () => {
    const { begun = "", queued = "", holding = "" } = ids;
    const sentenceOf = async (id) => {
      const [row] = await harness.rows(`SELECT waiting_for FROM sys_invocation WHERE id = '${id}'`);
      return row?.["waiting_for"];
    };
    assert.match(String(await sentenceOf(begun)), /^first in the queue of rule "s" \(1 at a time\)$/);
    const held = /^first in the queue of "cart\/bob", held by "hold" for \S+$/;
    assert.match(String(await sentenceOf(queued)), held);
    const { reason, waitingFor } = await admin("GET", `/invocations/${queued}`);
    assert.match(reason.text, held);
    assert.deepEqual([waitingFor[0].detail, waitingFor[0].invocationId], ["the lock of cart/bob", holding]);
  });

  it("shows its scope and limit key", async () => {
    for (const view of ["sys_invocation", "sys_invocation_status"]) {
      const rows = await harness.rows(
        `SELECT scope, limit_key, inboxed_at IS NOT NULL AS waits FROM ${view} WHERE scope = 's' ORDER BY limit_key`,
      );
      assert.deepEqual(rows, [
        { scope: "s", waits: true },
        { scope: "s", limit_key: "a/b", waits: false },
        { scope: "s", limit_key: "c", waits: false },
      ]);
    }
  });

  it("appears in sys_inbox only if it is waiting for a lock", async () => {
    assert.deepEqual(await harness.rows("SELECT id, service_name, service_key FROM sys_inbox"), [
      { id: ids["queued"], service_name: "cart", service_key: "bob" },
    ]);
  });

  it("can hold a lock, state and promises in its scope", async () => {
    assert.deepEqual(
      await harness.rows("SELECT scope, lock_name, acquired_by FROM sys_locks WHERE scope = 't'"),
      [{ scope: "t", lock_name: "cart/bob", acquired_by: ids["holding"] }],
    );
    const state = "SELECT scope, service_name, service_key, key, value_utf8 FROM state WHERE scope = 't'";
    assert.deepEqual(await harness.rows(state), [
      { scope: "t", service_name: "cart", service_key: "ada", key: "item", value_utf8: '"tea"' },
    ]);
    assert.deepEqual(await harness.rows("SELECT scope, service_key, key FROM sys_promise"), [
      { scope: "t", service_key: "w", key: "decision" },
    ]);
  });
});

describe("limits", () => {
  it("appear in sys_rules", async () => {
    const rows = await harness.rows("SELECT * FROM sys_rules ORDER BY pattern");
    const { version, last_modified: modified } = rows[1] ?? {};
    assert.ok(version > 0 && Date.parse(modified) > 0);
    assert.deepEqual(
      rows.map((row) => [row["pattern"], row["concurrency"], row["description"], row["disabled"]]),
      [
        ["old", undefined, undefined, true],
        ["s", 1, "one by one", false],
        ["s/*", 5, undefined, false],
      ],
    );
  });

  it("report running and waiting counts in sys_user_limits for buckets that are in use", async () => {
    const rows = await harness.rows("SELECT * FROM sys_user_limits WHERE scope = 's' ORDER BY l1, l2");
    const scope = { partition_key: 0, scope: "s" };
    const part = { ...scope, concurrency_limit: 5, rule_pattern: "s/*" };
    assert.deepEqual(rows, [
      {
        ...scope,
        level: "Scope",
        usage: 1,
        concurrency_limit: 1,
        rule_pattern: "s",
        available: 0,
        num_waiters: 2,
      },
      { ...part, l1: "a", level: "Level1", usage: 0, available: 5, num_waiters: 1 },
      { ...scope, l1: "a", l2: "b", level: "Level2", usage: 0, num_waiters: 1 },
      { ...part, l1: "c", level: "Level1", usage: 1, available: 4, num_waiters: 0 },
    ]);
    assert.deepEqual(
      await harness.rows("SELECT scope, usage, num_waiters FROM sys_user_limits WHERE scope = 't'"),
      [{ scope: "t", usage: 1, num_waiters: 0 }],
    );
  });
});

describe("scoped state and promises", () => {
  const tea = { service: "cart", key: "ada", scope: "t", version: 1, entries: { item: "tea" }, queued: 0 };

  it("are read, changed and listed with ?scope=", async () => {
    assert.deepEqual(await admin("GET", "/services/cart/state/ada?scope=t"), tea);
    assert.deepEqual((await admin("GET", "/services/cart/state/ada"))["entries"], {});
    const patch = await admin("PATCH", "/services/cart/state/ada?scope=t", { entries: { n: 1 } });
    assert.equal(patch["version"], 2);
    const keys = async (query: string): Promise<readonly string[]> =>
      (await admin("GET", `/services/cart/state${query}`))["items"].map(
        ({ key }: { readonly key: string }) => key,
      );
    assert.deepEqual(await keys("?scope=t"), ["ada", "bob"]);
    assert.deepEqual(await keys("?scope=t&cursor=ada"), ["bob"]);
    assert.deepEqual(await keys(""), []);
    await admin("DELETE", "/services/cart/state/ada?scope=t");
    assert.deepEqual((await admin("GET", "/services/cart/state/ada?scope=t"))["entries"], {});
    await admin("PUT", "/services/cart/state/ada?scope=t", { entries: { item: "tea" } });
    const invalid = await fetch(`${harness.server.adminUrl}/services/cart/state/ada?scope=a%20b`);
    assert.deepEqual([invalid.status, ((await invalid.json()) as Row)["error"]], [400, "scope-invalid"]);
  });

  it("can be replaced with the request that Restate's tools send", async () => {
    const body = { object_key: "eve", scope: "t", new_state: { n: [49] } };
    const response = await harness.post(body, {}, "/services/cart/state");
    assert.equal(response.status, 202, await response.text());
    assert.deepEqual((await admin("GET", "/services/cart/state/eve?scope=t"))["entries"], { n: 1 });
    assert.equal((await admin("GET", "/services/cart/state/eve"))["version"], 0);
  });

  it("settle the promise that the workflow in that scope is waiting for", async () => {
    const path = "/services/approval/promises/w";
    const [promise] = (await admin("GET", `${path}?scope=t`))["items"];
    assert.deepEqual([promise.scope, promise.status, promise.waiting.length], ["t", "pending", 1]);
    assert.equal((await fetch(`${harness.server.adminUrl}${path}`)).status, 404);
    await admin("POST", `${path}/decision/resolve?scope=t`, "go");
    assert.equal((await admin("GET", `${path}/decision?scope=t`))["status"], "resolved");
  });
});
