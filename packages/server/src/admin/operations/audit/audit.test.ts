/** Tests the audit log. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { AUDIT_REASON_HEADER, type AuditEntry } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { assertProblem, DEPLOYMENT } from "../../../ingress/testing/ingress-harness.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import type { OperatorLogEntry } from "../access/operator-action-log.ts";
import { readAdminTokens } from "../access/operator-auth.ts";

const TOKEN = "secret of ada";
const HASH = createHash("sha256").update(TOKEN).digest("hex");
const ADA = { authorization: `Bearer ${TOKEN}` };
const DAY_MS = 86_400_000;

let harness: AdminHarness;
const logged: OperatorLogEntry[] = [];
const sweeps: Array<() => Promise<void>> = [];
before(async () => {
  harness = await AdminHarness.start({
    tokens: readAdminTokens([`ada:admin=${HASH}`]),
    audit: { keptMs: DAY_MS, entriesMax: 250 },
    onAction: (action) => logged.push(action),
    hourly: (run) => sweeps.push(run),
  });
});
after(() => harness.close());

/** A handler whose attempts never finish. */
const order = { service: "Deploy", handler: "run" } as const;

async function entries(query = ""): Promise<readonly AuditEntry[]> {
  const { status, json, text } = await harness.get(`/audit${query}`, { headers: ADA });
  assert.equal(status, 200, text);
  return (json as { items: AuditEntry[] }).items;
}

function act(method: string, path: string, json?: unknown, reason?: string) {
  const why = reason === undefined ? {} : { [AUDIT_REASON_HEADER]: Buffer.from(reason).toString("latin1") };
  return harness.send(method, path, json, { headers: { ...ADA, ...why } });
}

describe("the audit log", () => {
  it("stores the operator, action, target, origin and reason in the same record as the change", async () => {
    const id = await harness.invoke({ ...order, key: "k" });
    await act("POST", `/invocations/${id}/kill`, {}, "stuck since the outage – müde");
    const [entry] = await entries();
    const { id: _id, at, ...rest } = entry ?? assert.fail();
    assert.deepEqual(rest, {
      name: "ada",
      role: "admin",
      from: "127.0.0.1",
      action: "kill",
      target: "Deploy/k/run",
      invocationId: id,
      outcome: "done",
      reason: "stuck since the outage – müde",
    });
    assert.equal(Date.parse(at), harness.engine.time);
    const { body, documents } = harness.engine.log.at(-1) ?? assert.fail();
    assert.deepEqual([body.kind, documents?.length], ["kill", 1]);
    assert.deepEqual(logged.at(-1), rest, "the server's log says the same");
  });

  it("has no entry for a rejected request, a no-op, a dry run or a read", async () => {
    const id = await harness.invoke({ ...order, key: "quiet" });
    await act("POST", `/invocations/${id}/pause`, {});
    const before = await entries();
    const [first, ...others] = before;
    assert.deepEqual([first?.action, others.length], ["pause", before.length - 1]);
    const proposed = harness.engine.log.length;
    await act("POST", `/invocations/${id}/purge`, {});
    await act("POST", "/invocations/inv_1nobody/kill", {});
    await act("POST", "/invocations/bulk", { action: "kill", filter: { key: "quiet" }, dryRun: true });
    await harness.get(`/invocations/${id}`, { headers: ADA });
    assert.ok(harness.engine.log.length <= proposed + 1, "only the purge was proposed");
    await act("POST", `/invocations/${id}/pause`, {});
    assert.deepEqual(await entries(), before);
    assert.deepEqual(
      logged.slice(-2).map(({ outcome }) => outcome),
      ["invocation-not-completed", "invocation-not-found"],
    );
  });

  const rows: ReadonlyArray<readonly [what: string, request: string, body: unknown, entry: RegExp]> = [
    ["state", "PUT /services/Counter/state/k", { entries: { n: 1 } }, /^set state Counter\/k$/],
    ["no state", "DELETE /services/Counter/state/k", undefined, /^clear state Counter\/k$/],
    ["a limit", "PUT /limits/rules", { pattern: "a", concurrency: 1 }, /^set limit a$/],
    ["no limit", "DELETE /limits/rules?pattern=a", undefined, /^remove limit a$/],
    [
      "a promise",
      "POST /services/Deploy/promises/p/anything/resolve",
      1,
      /^resolve promise Deploy\/p anything$/,
    ],
    ["Restate's API", "PATCH /v3/services/Counter", { public: false }, /^configure service Counter$/],
  ];
  for (const [what, request, body, expected] of rows) {
    it(`records a change of ${what}`, async () => {
      const [method = "", path = ""] = request.split(" ");
      const response = await act(method, path, body);
      assert.ok(response.status < 300, response.text);
      const [entry] = await entries();
      assert.match(`${entry?.action} ${entry?.target}`, expected);
    });
  }

  it("can be searched and paginated", async () => {
    const all = await entries("?limit=1000");
    assert.deepEqual(await entries("?name=ada&limit=1000"), all);
    assert.deepEqual(await entries("?name=ben"), []);
    assert.deepEqual(
      (await entries("?contains=OUTAGE")).map(({ action }) => action),
      ["kill"],
    );
    assert.deepEqual(
      (await entries("?action=pause")).map(({ target }) => target),
      ["Deploy/quiet/run"],
    );
    assert.deepEqual(await entries("?after=2031-01-01T00:00:00Z"), []);
    assert.deepEqual(await entries("?before=2029-01-01T00:00:00Z"), []);
    const paged: AuditEntry[] = [];
    let cursor: string | undefined = "";
    while (cursor !== undefined) {
      const { json } = await harness.get(`/audit?limit=2${cursor && `&cursor=${cursor}`}`, { headers: ADA });
      paged.push(...json.items);
      cursor = json.nextCursor;
    }
    assert.deepEqual(paged, all);
    assertProblem(await harness.get("/audit?cursor=x", { headers: ADA }), 400, "request-invalid", "admin");
  });

  it("rejects a reason that is too long", async () => {
    const rejected = await act("PUT", "/limits/rules", { pattern: "b", concurrency: 1 }, "x".repeat(1_001));
    assertProblem(rejected, 400, "request-invalid", "admin");
  });

  it("records a bulk action and its outcome", async () => {
    await harness.invoke({ ...order, key: "many" });
    const filter = { service: "Deploy", key: "many" };
    const { json } = await act("POST", "/invocations/bulk", { action: "kill", filter }, "wrong version");
    await until(async () => (await entries())[0]?.outcome === "1 done");
    const [entry] = await entries();
    assert.deepEqual(
      [entry?.action, entry?.target, entry?.jobId, entry?.reason],
      ["kill many", "service Deploy, key many", json.id, "wrong version"],
    );
  });

  it("records the forced removal of a deployment that was in use", async () => {
    await act("DELETE", `/deployments/${DEPLOYMENT}?force=true`);
    const [entry] = await entries();
    assert.match(
      `${entry?.action}: ${entry?.target}`,
      new RegExp(`^remove deployment by force: ${DEPLOYMENT} `),
    );
  });

  it("enforces its limits on the number and age of entries", async () => {
    for (let number = 0; number < 300; number++)
      await act("PUT", "/limits/rules", { pattern: `p${number}`, concurrency: 1 });
    const [sweep = assert.fail()] = sweeps;
    await sweep();
    const kept = await entries("?limit=1000");
    assert.deepEqual([kept.length, kept[0]?.target], [250, "p299"]);
    harness.engine.time += DAY_MS / 2;
    await act("PUT", "/limits/rules", { pattern: "late", concurrency: 1 });
    harness.engine.time += DAY_MS / 2 + 1;
    assert.deepEqual(
      (await entries()).map(({ target }) => target),
      ["late"],
      "what is too old is not shown, also before it is removed",
    );
    await sweep();
    harness.engine.time -= DAY_MS;
    assert.equal((await entries()).length, 1);
  });
});

describe("an audit log with one month of retention", () => {
  it("hides values from viewers, and finds a bulk action for a week after the invocation is deleted", async () => {
    const viewer = { headers: { authorization: "Bearer of vera" } };
    const hourly: Array<() => Promise<void>> = [];
    const own = await AdminHarness.start({
      tokens: readAdminTokens([
        `ada:admin=${HASH}`,
        `vera:viewer=${createHash("sha256").update("of vera").digest("hex")}`,
      ]),
      audit: { keptMs: 30 * DAY_MS, entriesMax: 100 },
      hourly: (run) => hourly.push(run),
    });
    const found = async (text: string): Promise<AuditEntry[]> =>
      (await own.get(`/audit?contains=${text}`, viewer)).json.items;
    await own.send("PUT", "/services/Deploy/state/k", { entries: { pin: "8-1-5" } }, { headers: ADA });
    assert.deepEqual(
      (await found("pin")).map(({ detail, value }) => [detail, value]),
      [["set pin", undefined]],
    );
    assert.deepEqual(await found("8-1-5"), []);

    const [kept, purged] = [
      await own.invoke({ ...order, key: "a" }),
      await own.invoke({ ...order, key: "b" }),
    ];
    await own.send(
      "POST",
      "/invocations/bulk",
      { action: "kill", filter: { service: "Deploy" } },
      { headers: ADA },
    );
    await until(async () => (await found(kept))[0]?.outcome === "2 done");
    await own.engine.propose({ kind: "purge", id: purged, journalOnly: false });
    const afterDays = async (days: number): Promise<number[]> => {
      own.engine.time += days * DAY_MS;
      await hourly[0]?.();
      return [(await found(kept)).length, (await found(purged)).length];
    };
    assert.deepEqual(
      [await afterDays(6), await afterDays(2), await afterDays(30)],
      [
        [1, 1],
        [1, 0],
        [0, 0],
      ],
    );
    assert.deepEqual(own.engine.tables.documents.scan("documents/audit", "documents/audit~", 9), []);
    await own.close();
  });
});
