/** Stores a customer's ID in every kind of location, follows the FAQ's search and removals, and then reads the store's rows. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { OPEN_STATUSES } from "@holdfast/protocol";
import { event, handler, object, service, TerminalError, verifier, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { partitionedAdmin } from "../../server/src/admin/testing/partitioned-admin.ts";
import { RETAINED_KINDS, storedLocations } from "../../server/src/sql/testing/stored-locations.ts";
import { CommandHarness, commandsWith } from "./testing/command-harness.ts";
import { erasureCommands, REMOVALS } from "./testing/erasure-procedure.ts";

const CUSTOMER = "customer-4711";
/** The kind of match that the search must return for each marker. */
const planted = new Map<string, string>();

/** Returns a value that contains the customer's ID, and occurs in only one place. */
function marker(place: string, kind = place): string {
  planted.set(`${CUSTOMER}.${place}.end`, kind);
  return `${CUSTOMER}.${place}.end`;
}

const noted = event("noted");
const fail = (message: string): never => {
  throw new TerminalError(message);
};
const crm = service("crm", {
  take: async () => {},
  tagged: handler({ tags: ({ owner }) => ({ owner }) }, async () => {}),
  result: async () => marker("result", "invocation"),
  failure: async () => fail(marker("failure", "invocation")),
  step: async (ctx) => ctx.run("charge", () => fail("declined")),
  large: async (ctx) =>
    void (await ctx.run("load", () => "x".repeat(2_000_000) + marker("large", "invocation"))),
  batch: handler({ on: noted, batch: { size: 10, within: "1h" } }, async () => {}),
  hook: handler(
    { verify: verifier({ queue: true }, () => ({ ok: false, message: "forged" })) },
    async () => {},
  ),
});
const cart = object("cart", {
  touch: async (ctx) => ctx.state.set("count", 1),
  grow: async (ctx) => void (await ctx.run("load", () => CUSTOMER + "x".repeat(2_000_000))),
  fill: async (ctx) => {
    ctx.state.set(marker("entry-name", "state"), marker("state"));
    ctx.state.list(marker("list-name", "state")).append(marker("list-item", "state"));
    ctx.state.list("old").append(marker("cleared-list"));
    ctx.stream("feed").write(marker("stream"));
    ctx.stream(marker("stream-name", "stream")).write(1);
  },
  read: async (ctx) => void (await ctx.state.list("old").read()),
});
const signup = workflow("signup", { promises: { approval: z.string() } }, async (ctx) => ctx.sleep("1h"));

const harness = await CommandHarness.open([crm, cart, signup]);
const { client, commands, server } = harness;
const { text: run } = commands;

const post = async (path: string, input: unknown = null, headers = {}) => {
  const init = { method: "POST", headers: { "content-type": "application/json", ...headers } };
  const response = await fetch(server.ingressUrl + path, { ...init, body: JSON.stringify(input) });
  await response.text();
};
const inFlight = async () => (await client.admin.invocations.list({ status: OPEN_STATUSES })).items;

async function plantMarkers(): Promise<void> {
  for (const path of [
    "/crm/result",
    "/crm/failure",
    "/cart/a/fill",
    `/cart/${marker("object-key", "state")}/touch`,
  ])
    await post(path);
  await post(
    "/crm/tagged",
    { owner: marker("tag", "invocation") },
    { "idempotency-key": marker("idempotency-key", "invocation") },
  );
  await run("invocations", "purge", "--status", "completed", "--journal-only", "--yes");

  for (const path of [
    "/cart/a/read",
    "/cart/a/read",
    "/cart/other/touch",
    "/crm/large",
    "/crm/step",
    "/signup/a/run/send",
  ])
    await post(path);
  await run("lists", "delete", "cart/a", "old", "--yes");
  const [failed] = (await client.admin.invocations.list({ handler: "step" })).items;
  await run(
    "invocations",
    "record-outcome",
    failed.id,
    "charge",
    "done",
    "--value",
    `"${marker("outcome", "invocation")}"`,
  );
  await post("/crm/take/send?delay=1h", marker("delayed-input", "invocation"));
  await post("/crm/hook/send", marker("webhook"));
  await run("promises", "resolve", "signup/a", "approval", `"${marker("promise")}"`);
  await run("events", "send", "noted", `"${marker("batch", "event")}"`, "--key", "a");
  await run(
    "events",
    "send",
    "other",
    `"${marker("event")}"`,
    "--key",
    marker("topic", "event"),
    "--id",
    marker("event-id", "event"),
  );
  await run("schedules", "create", "digest", "--every", "100d", "crm/take", `"${marker("schedule")}"`);
  const deleted = marker("deleted-schedule", "schedule");
  await run("schedules", "create", deleted, "--cron", "@daily", "crm/take");
  await run("schedules", "backfill", deleted, "--from", "2020-01-01", "--to", "2020-01-01");
  await until(async () => (await inFlight()).length === 2, "the end of the backfill");
  await run("schedules", "delete", deleted);
  await run(
    "rules",
    "set",
    "tenant",
    "--concurrency",
    "1",
    "--description",
    marker("rule"),
    "--reason",
    marker("audit"),
  );
}

function search(text: string, { lines } = commands) {
  return lines(...erasureCommands(text).find(([command]) => command === "sql"));
}

test("the FAQ says how each kind of match is removed", () => {
  assert.deepEqual(new Set(REMOVALS.keys()), new Set(RETAINED_KINDS));
});

test("the search finds every copy, and the removals leave only data that expires", async () => {
  await plantMarkers();
  const found = await commands.lines(
    "sql",
    `SELECT m.value, kind FROM sys_retained_data CROSS JOIN json_each('${JSON.stringify([...planted.keys()])}') AS m WHERE payload_contains(raw, m.value)`,
  );
  assert.equal(planted.size, 25);
  assert.deepEqual(
    [...planted].filter(([value, kind]) => !found.some((row) => row.value === value && row.kind === kind)),
    [],
  );
  for (const location of ["batches", "journal", "objects", "pages", "schedule-profiles", "webhook-queue"])
    assert.ok(storedLocations(harness.data, CUSTOMER).includes(location), location);

  for (const { id } of await inFlight()) await run("invocations", "cancel", id);
  await until(async () => (await inFlight()).length === 0, "the cancellations");
  for (const match of await search(CUSTOMER)) {
    const words = REMOVALS.get(match.kind)?.map((word) =>
      word.replace(/ID|NAME|KEY/g, (column) => match[column.toLowerCase()]),
    );
    // A command fails if an earlier one has removed its match.
    if (words !== undefined)
      await commands.run(...words, ...(["schedule", "rule"].includes(match.kind) ? [] : ["--yes"]));
  }

  // Whether an incident has listed the failure depends on timing.
  const remaining = (await search(CUSTOMER)).map(({ kind }) => kind).filter((kind) => kind !== "incident");
  assert.deepEqual(new Set(remaining), new Set(["audit", "event-key", "internal"]));
  // Apart from the audit log, these rows have the key and ID of the deleted event.
  assert.deepEqual(
    storedLocations(harness.data, CUSTOMER).filter((name) => name !== "incidents"),
    ["audit", "event-ids", "events", "timers", "topics"],
  );
  assert.deepEqual(await search(marker("event")), []);
  assert.deepEqual(
    (await client.admin.state.objects({})).items.map(({ key }) => key),
    ["other"],
  );
});

test("the search covers all partitions, also if the matching values exceed what a partition can send", async (t) => {
  const served = await partitionedAdmin(t, [cart], { "query.memoryBytesMax": 256 * 1024 * 1024 });
  const keys = Array.from({ length: 9 }, (_, index) => `${CUSTOMER}-${index}`);
  for (const key of [...keys, "other"]) await served.send(`/cart/${key}/touch`);
  for (let entry = 0; entry < 9; entry++) await served.send(`/cart/${keys[0]}/grow`);
  await served.counted("status=completed", 19);
  const matches = await search(
    CUSTOMER,
    commandsWith(() => ({ HOLDFAST_ADMIN_URL: served.adminUrl })),
  );
  assert.deepEqual(
    matches.flatMap(({ kind, key }) => (kind === "state" ? [String(key)] : [])).toSorted(),
    keys,
  );
});
