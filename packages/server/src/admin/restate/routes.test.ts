import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";

import { RESTATE_CLUSTER_NAME } from "../../runtime/invoker/restate/http-exchange.ts";
import { AdminHarness } from "../testing/admin-harness.ts";
import { restateRoutes } from "./routes.ts";

const document = readFileSync(
  new URL("../../../../../docs/reference/restate-admin-api.md", import.meta.url),
  "utf8",
);
const TOKEN = "sesame";

let harness: AdminHarness;
let guarded: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
  guarded = await AdminHarness.start({ token: TOKEN });
});
after(async () => {
  await harness.close();
  await guarded.close();
});

it("docs/reference/restate-admin-api.md lists exactly the served routes", () => {
  const described = [...document.matchAll(/^\| `([A-Z]+ \/[^`]*)` \|/gm)].map(([, route]) => route);
  assert.deepEqual(new Set(described), new Set(restateRoutes.documented));
  assert.equal(described.length, restateRoutes.documented.length);
});

describe("the server, as seen by Restate clients", () => {
  for (const prefix of ["/v2", "/v3", "/v4", "/v5"]) {
    it(`reports its health, version and cluster under ${prefix}`, async () => {
      const health = await harness.get(`${prefix}/health`);
      assert.deepEqual([health.status, health.text], [200, ""]);
      assert.deepEqual((await harness.get(`${prefix}/version`)).json, {
        version: "0.1.0",
        min_admin_api_version: 2,
        max_admin_api_version: 5,
        ingress_endpoint: "http://localhost:8080/",
        features: {},
      });
      const cluster = (await harness.get(`${prefix}/cluster-health`)).json;
      assert.deepEqual(cluster.metadata_cluster_health, { members: [1] });
      assert.equal(cluster.cluster_name, RESTATE_CLUSTER_NAME);
    });
  }

  it("reports its version in both formats on an unversioned path", async () => {
    const { json } = await harness.get("/version");
    assert.deepEqual([json.adminApi, json.min_admin_api_version, json.max_admin_api_version], [1, 2, 5]);
    assert.equal((await harness.get("/health")).status, 200);
    assert.deepEqual((await harness.get("/cluster-health")).json.metadata_cluster_health, { members: [1] });
  });

  it("is unhealthy once it has failed", async () => {
    harness.engine.healthNow = { status: "failed", reason: "the disk is gone" };
    const health = await harness.get("/v3/health");
    harness.engine.healthNow = {};
    assert.deepEqual([health.status, health.json.restate_code], [503, null]);
    assert.match(health.json.message, /the disk is gone/);
  });
});

describe("paths", () => {
  const rows: ReadonlyArray<readonly [request: string, status: number]> = [
    ["GET /v1/health", 400],
    ["GET /v6/health", 400],
    ["GET /v3/nonsense", 404],
    ["GET /v3", 404],
    ["PUT /v3/services/Counter", 405],
    ["GET /v3/invocations", 404],
    ["POST /v3/subscriptions", 422],
    ["DELETE /v3/subscriptions/sub_1", 404],
    ["POST /v4/kafka-clusters", 422],
    ["GET /v4/kafka-clusters/main", 404],
    ["POST /vqueues/some/pause", 501],
  ];
  for (const [request, status] of rows) {
    it(`${request} returns ${status} in Restate's format`, async () => {
      const [method = "", path = ""] = request.split(" ");
      const response = await harness.send(method, path, method === "GET" ? undefined : {});
      assert.equal(response.status, status, response.text);
      assert.deepEqual(Object.keys(response.json), ["message", "restate_code"]);
      if (status === 501) assert.match(response.json.message, /docs\/reference\/restate-admin-api\.md/);
    });
  }

  it("for subscriptions and Kafka clusters return empty lists", async () => {
    const { status, json } = await harness.get("/subscriptions");
    assert.deepEqual([status, json], [200, { subscriptions: [] }]);
    assert.deepEqual((await harness.get("/v4/kafka-clusters")).json, { clusters: [] });
  });

  it("that neither API supports return a Holdfast error, with the allowed methods of both APIs", async () => {
    const { error, message, hint } = (await harness.get("/nonsense")).json;
    assert.deepEqual([error, message], ["not-found", 'The path "/nonsense" was not found']);
    assert.match(hint, /Send calls to the ingress/);
    const rejected = await harness.send("PUT", "/services/Counter", {});
    assert.deepEqual([rejected.status, rejected.headers.get("allow")], [405, "GET, PATCH"]);
  });
});

describe("these routes have the same protections as the admin API", () => {
  it("the token, if the server has one", async () => {
    const rejected = await guarded.get("/v3/services");
    assert.deepEqual([rejected.status, rejected.headers.get("www-authenticate")], [401, "Bearer"]);
    const headers = { authorization: `Bearer ${TOKEN}` };
    assert.equal((await guarded.get("/v3/services", { headers })).status, 200);
  });

  it("the origin check, and the content type check for requests that need no preflight", async () => {
    const headers = { origin: "http://evil.example" };
    assert.equal((await harness.send("PATCH", "/v3/services/Counter", {}, { headers })).status, 403);
    const form = { body: "{}", headers: { "content-type": "text/plain" } };
    for (const path of [
      "/v3/deployments",
      "/internal/invocations_batch_operations/kill",
      "/services/Counter/state",
    ])
      assert.equal((await harness.send("POST", path, undefined, form)).status, 415, path);
  });

  it("the body size limit", async () => {
    const response = await harness.send("POST", "/v3/deployments", { uri: "x".repeat(70_000) });
    assert.deepEqual([response.status, response.json.restate_code], [413, null]);
  });
});
