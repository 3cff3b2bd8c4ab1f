import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { servePartitions } from "../../hosts/standalone/testing/partitions.ts";
import { PING_RPC } from "../../runtime/engine/partition-calls.ts";
import { adminRoutes } from "../admin-api.ts";
import { READ_BLOCKER_RPC } from "../operations/invocations/blocking-chain.ts";
import { restateRoutes } from "../restate/routes.ts";
import { declarationOf } from "../testing/admin-operations.ts";
import { partitionedAdmin } from "../testing/partitioned-admin.ts";
import { requiredRole } from "./request-context.ts";

const box = object("box", {
  wait: async (ctx) => await ctx.awakeable().promise,
  call: async (ctx, key: string) => await ctx.call(box.wait, key, null),
});
const pinned = object("pinned", { get: async (ctx) => await ctx.state.get("n") });

it("gives a route that both APIs have the same roles and routing", () => {
  const shared = restateRoutes.operations.filter((operation) => adminRoutes.operations.includes(operation));
  assert.ok(shared.includes("DELETE /deployments/{id}"));
  for (const operation of shared) {
    const [own, restate] = [adminRoutes, restateRoutes].map((router) => {
      const route = declarationOf(router, operation);
      return [requiredRole(route, ""), requiredRole(route, "force=true"), route.routing];
    });
    assert.deepEqual(restate, own, operation);
  }
});

it("forwards requests to the owner of an invocation, awakeable or key, as the same operator", async (t) => {
  const digest = createHash("sha256").update("ada-token").digest("hex");
  const { adminUrl, ingressUrls, keyIn, servers } = await servePartitions(t, [box, pinned], {
    "admin.token": "a-token-that-is-long-enough",
    "admin.tokens": [`ada:operator=${digest}`],
    "partitions.pinned": ["pinned"],
  });
  const admin = async (method: string, path: string, body?: unknown) => {
    const headers = { authorization: "Bearer ada-token", "content-type": "application/json" };
    const response = await fetch(adminUrl + path, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text === "" ? undefined : JSON.parse(text);
  };
  const sent = await fetch(`${ingressUrls[0]}/box/${keyIn(2)}/wait/send`, { method: "POST" });
  const { invocationId: id } = await sent.json();
  const awakeable = await until(
    async () => (await admin("GET", `/invocations/${id.slice(0, 20)}`)).decisions?.[0].awakeable ?? false,
  );
  await admin("POST", `/awakeables/${awakeable}/resolve`, 7);
  await until(async () => (await admin("GET", `/invocations/${id}`)).status === "completed");
  const [[, { text }]] = servers[2].engine.tables.documents
    .scan("", "\uffff", 100)
    .filter(([key]) => key.includes("audit/"));
  assert.match(text, /"name":"ada".*"from":"127\.0\.0\.1"/);

  await admin("PUT", `/services/box/state/${keyIn(1)}?scope=${keyIn(2)}`, { entries: { n: 1 } });
  assert.equal(
    servers[2].engine.tables.objects.scan("box", "boy", 10).filter(([, row]) => row.state.size > 0).length,
    1,
  );
  for (const key of [keyIn(0), keyIn(1), keyIn(2)]) {
    await admin("POST", "/services/pinned/state", { object_key: key, new_state: { n: [55] } });
    assert.equal(await (await fetch(`${ingressUrls[0]}/pinned/${key}/get`, { method: "POST" })).json(), 7);
    assert.deepEqual((await admin("GET", `/services/pinned/state/${key}`)).entries, { n: 7 });
  }
});

it("fails a forwarded request if its owner stops responding", async (t) => {
  const { adminUrl, request, get, send, counted, keyIn, servers } = await partitionedAdmin(t, [box]);
  const id = await send(`/box/${keyIn(2)}/call`, keyIn(1));
  await counted("reason=decision", 1);
  const setResponsive = (isResponsive: boolean) =>
    servers[2].engine.partitions.serve(PING_RPC, () => {
      if (!isResponsive) throw new HoldfastError("partition-unavailable", { partition: 2 });
    });

  // The owner receives the request, and then waits for partition 1 indefinitely.
  servers[1].engine.partitions.serve(READ_BLOCKER_RPC, () => {
    setResponsive(false);
    return new Promise(() => {});
  });
  const pending = await (await request("GET", `${adminUrl}/invocations/${id}`)).json();
  assert.deepEqual(
    [pending.error, pending.message],
    ["partition-unavailable", "Partition 2 did not respond"],
  );

  // A change is not sent to an owner that is already unresponsive.
  assert.equal((await request("POST", `${adminUrl}/invocations/${id}/kill`, {})).status, 503);
  setResponsive(true);
  assert.equal((await get("/invocations/count?status=completed")).total, 0);
});
