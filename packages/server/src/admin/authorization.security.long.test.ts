/** Tests what each role may do and see on every route of both admin APIs, against a real server. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { callActionInfo, type Role } from "@holdfast/protocol";
import { handler, object, service, TerminalError, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { QueryHarness } from "../sql/testing/query-harness.ts";
import { sqlViews } from "../sql/views/views.ts";
import { adminRoutes } from "./admin-api.ts";
import { readAdminTokens } from "./operations/access/operator-auth.ts";
import { restateRoutes } from "./restate/routes.ts";
import { declarationOf } from "./testing/admin-operations.ts";

/** Appears in every payload on the server, and nowhere else. */
const CANARY = "canary-in-every-payload-7Q";

const cart = object("cart", {
  fill: async (ctx, what: string) => {
    ctx.state.set("items", what);
    return ctx.run("packed", () => `${what} packed`);
  },
});
const shop = service("shop", {
  order: async (ctx, what: string) => {
    await ctx.call(cart.fill, "ada", what);
    return what;
  },
  restock: handler({ schedule: { cron: "@yearly", input: CANARY } }, async (_ctx, what: string) => what),
  refuse: async (_ctx, what: string): Promise<string> => {
    throw new TerminalError("sold out", { code: 409, data: { what } });
  },
});
const approval = workflow(
  "approval",
  { promises: { decision: z.string() } },
  async (ctx) => ctx.promise("decision"),
  {},
);

const TOKENS: Readonly<Record<Role, string>> = { viewer: "see", operator: "act", admin: "all" };

let harness: QueryHarness;
const cleanups: Array<() => unknown> = [];
/** Invocation IDs to substitute into the paths, in every possible combination. */
let invocations: readonly string[];
let deployment: string;

function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

function ask(role: Role, operation: string, body?: unknown): Promise<Response> {
  const [method = "", path = ""] = operation.split(" ");
  return fetch(harness.server.adminUrl + path, {
    method,
    headers: {
      authorization: `Bearer ${TOKENS[role]}`,
      "content-type": "application/json",
      accept: "application/json",
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}

async function rowsFor(role: Role, query: string): Promise<ReadonlyArray<Readonly<Record<string, unknown>>>> {
  const response = await ask(role, "POST /query", { query });
  const text = await response.text();
  assert.equal(response.status, 200, `${query}: ${text}`);
  return (JSON.parse(text) as { rows: Array<Readonly<Record<string, unknown>>> }).rows;
}

/** Returns true if `text` contains the canary, either as plain text or in any encoding used to display bytes. */
function holdsCanary(text: string): boolean {
  const bytes = Buffer.from(CANARY);
  // Base64 output depends on the byte offset, so try all three alignments. Trim the ends, which depend on the adjacent
  // bytes.
  const base64 = [0, 1, 2].map((at) =>
    Buffer.concat([Buffer.alloc(at), bytes])
      .toString("base64")
      .slice(4, -4),
  );
  return [CANARY, bytes.toString("hex"), bytes.join(","), ...base64].some((form) => text.includes(form));
}

before(async () => {
  const tokens = Object.entries(TOKENS).map(([role, token]) => `${role}-1:${role}=${hashOf(token)}`);
  const t = { after: (cleanup: unknown) => void cleanups.push(cleanup as () => unknown) };
  harness = await QueryHarness.start(t, [cart, shop, approval], { "admin.tokens": tokens });
  await harness.call("/shop/order", `${CANARY} tea`, { "x-note": CANARY });
  await harness.call("/shop/refuse", CANARY);
  await harness.call("/restate/events/noted", CANARY);
  const run = await harness.send("/approval/a1/run");
  await fetch(`${harness.server.ingressUrl}/restate/promises/approval/a1/decision/resolve`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(CANARY),
  });
  await harness.until(run, "completed");
  const { tables } = harness.server.engine;
  invocations = [...tables.invocations.all()].map(([id]) => id);
  deployment = [...tables.deployments.loaded()][0]?.[0] ?? "";
});
after(async () => {
  for (const cleanup of cleanups) await cleanup();
});

/** Returns the route with its parameters replaced by existing resources. */
function filled(operation: string): string[] {
  const keyed = operation.includes("/promises/") ? ["approval", "a1"] : ["cart", "ada"];
  const path = operation
    .replace("{service}", operation.includes("/handlers") ? "shop" : (keyed[0] ?? ""))
    .replace("{key}", keyed[1] ?? "")
    .replace("/schedules/{name}", "/schedules/shop%2Frestock")
    .replace("{name}", "decision")
    .replace("{handler}", "order")
    .replace("/deployments/{id}", `/deployments/${deployment}`)
    .replace("/invocations/bulk/{id}", "/invocations/bulk/none")
    .replace(/\{(?!id\})\w+\}/g, "some");
  return path.includes("{id}") ? invocations.map((id) => path.replace("{id}", id)) : [path];
}

describe("every route", () => {
  const needed = [
    ...adminRoutes.operations.map((each) => [each, declarationOf(adminRoutes, each).role] as const),
    ...restateRoutes.operations.map(
      (each) => [each.replace(" /", " /v3/"), declarationOf(restateRoutes, each).role] as const,
    ),
  ];

  it("rejects callers whose role is too low, and names the required role", async () => {
    const lower: Readonly<Record<Role, readonly Role[]>> = {
      viewer: [],
      operator: ["viewer"],
      admin: ["viewer", "operator"],
    };
    let rejected = 0;
    for (const [operation, role = "admin"] of needed) {
      for (const other of lower[role]) {
        const [path = ""] = filled(operation);
        const response = await ask(other, path, operation.startsWith("GET") ? undefined : {});
        const text = await response.text();
        assert.equal(response.status, 403, `${other}: ${operation}: ${text}`);
        assert.match(text, new RegExp(`needs the role ${role}, but the token has the role ${other}`));
        rejected += 1;
      }
    }
    assert.ok(rejected > 40, `${rejected}`);
  });

  it("that runs an action requires the action's role, for single and bulk requests", async (t) => {
    t.mock.property(callActionInfo("purge"), "role", "admin");
    const many = { action: "purge", filter: { service: "nobody" }, dryRun: true };
    assert.equal((await ask("operator", `POST /invocations/${invocations[0]}/purge`, {})).status, 403);
    assert.equal((await ask("operator", "POST /invocations/bulk", many)).status, 403);
    assert.equal((await ask("admin", "POST /invocations/bulk", many)).status, 202);
  });

  it("hides payloads from viewers and shows them to operators", async () => {
    const shownTo: Record<string, string[]> = { viewer: [], operator: [] };
    for (const [operation, role] of needed) {
      // The `/changes` response is an endless stream that contains only numbers.
      if (role !== "viewer" || !operation.startsWith("GET") || operation === "GET /changes") continue;
      for (const path of filled(operation)) {
        for (const reader of ["viewer", "operator"] as const) {
          const response = await ask(reader, path);
          assert.notEqual(response.status, 403, path);
          if (holdsCanary(await response.text())) shownTo[reader]?.push(operation);
        }
      }
    }
    assert.deepEqual(shownTo["viewer"], []);
    assert.deepEqual(
      new Set(shownTo["operator"]),
      new Set([
        "GET /events",
        "GET /schedules",
        "GET /schedules/{name}",
        "GET /invocations/{id}",
        "GET /invocations/{id}/journal",
        "GET /services/{service}/state/{key}",
        "GET /services/{service}/promises/{key}",
        "GET /services/{service}/promises/{key}/{name}",
      ]),
    );
  });
});

describe("SQL", () => {
  it("returns the same rows to viewers, but without payloads", async () => {
    const holding: string[] = [];
    for (const { name } of sqlViews) {
      const query = `SELECT * FROM ${name}`;
      const seen = await rowsFor("viewer", query);
      const whole = await rowsFor("operator", query);
      assert.equal(seen.length, whole.length, name);
      assert.ok(!holdsCanary(JSON.stringify(seen)), name);
      if (holdsCanary(JSON.stringify(whole))) holding.push(name);
    }
    assert.deepEqual(holding, ["sys_journal", "state", "sys_promise", "sys_retained_data"]);
  });

  it("does not let viewers filter by payloads", async () => {
    const query = `SELECT key FROM state WHERE value_utf8 LIKE '%${CANARY}%' OR instr(value, '${CANARY}') > 0`;
    assert.deepEqual(await rowsFor("viewer", query), []);
    assert.deepEqual(await rowsFor("operator", query), [{ key: "items" }]);
  });
});

describe("a deployment", () => {
  it("can be force-removed only by admins", async () => {
    const remove = (role: Role, query: string): Promise<Response> =>
      ask(role, `DELETE /deployments/dp_1nobody${query}`);
    assert.equal((await remove("operator", "")).status, 404);
    assert.equal((await remove("operator", "?force=false")).status, 404);
    assert.equal((await remove("operator", "?force=true")).status, 403);
    assert.equal((await remove("operator", "?force")).status, 403);
    assert.equal((await remove("operator", "?force=false&force=true")).status, 403);
    assert.equal((await remove("admin", "?force=true")).status, 404);
  });
});

describe("the caller's identity", () => {
  it("is reported as a name and a role", async () => {
    assert.deepEqual(await (await ask("operator", "GET /whoami")).json(), {
      name: "operator-1",
      role: "operator",
    });
    const unknown = await fetch(`${harness.server.adminUrl}/whoami`, {
      headers: { authorization: "Bearer no" },
    });
    assert.equal(unknown.status, 401);
    const bare = await fetch(`${harness.server.adminUrl}/whoami`, { headers: { authorization: "see" } });
    assert.equal(bare.status, 401, "only bearer tokens");
  });

  const hash = hashOf("x");
  for (const line of [
    `ada=${hash}`,
    `ada:boss=${hash}`,
    `:viewer=${hash}`,
    "ada:viewer=secret",
    "ada:viewer",
  ]) {
    it(`cannot be configured as ${line.replace(hash, "HASH")}`, () => {
      assert.throws(
        () => readAdminTokens([line]),
        (error: Error) => {
          assert.match(error.message, /admin\.tokens.*NAME:ROLE=SHA256/);
          assert.ok(!error.message.includes(hash) && !error.message.includes("secret"));
          return true;
        },
      );
    });
  }
});
