/**
 * The OpenAPI document for Restate's admin API must be valid, list exactly the served routes, and match their requests and
 * responses.
 */

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { Validator as SchemaValidator, type Schema } from "@cfworker/json-schema";
import { Validator as DocumentValidator } from "@seriousme/openapi-schema-validator";

import type { HarnessResponse } from "../../ingress/testing/ingress-harness.ts";
import { adminRoutes } from "../admin-api.ts";
import { AdminHarness } from "../testing/admin-harness.ts";
import { restateRoutes } from "./routes.ts";

type Content = Readonly<Record<string, { readonly schema?: Schema }>>;
type Operation = {
  readonly operationId: string;
  readonly parameters?: ReadonlyArray<{ readonly name: string; readonly in: string }>;
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
};
type Described = { readonly method: string; readonly path: string; readonly operation: Operation };

const JSON_TYPE = "application/json";
const TOKEN = "sesame";

let harness: AdminHarness;
let document: HarnessResponse["json"];
let operations: readonly Described[];

before(async () => {
  harness = await AdminHarness.start();
  document = (await harness.get("/v4/openapi")).json;
  operations = Object.entries<Record<string, Operation>>(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      method: method.toUpperCase(),
      path,
      operation,
    })),
  );
});
after(() => harness.close());

/** Makes a schema reject undescribed properties, even where the document allows them. */
function strict(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(strict);
  if (typeof schema !== "object" || schema === null) return schema;
  const inner = Object.fromEntries(Object.entries(schema).map(([key, value]) => [key, strict(value)]));
  return "properties" in inner ? { additionalProperties: false, ...inner } : inner;
}

function operationOf(id: string): Operation {
  const found = operations.find(({ operation }) => operation.operationId === id);
  assert.ok(found, `no operation is called ${id}`);
  return found.operation;
}

/** Asserts that the response matches the operation's description in every field. */
function assertDescribed(id: string, answer: HarnessResponse): void {
  const { responses } = operationOf(id);
  const response = responses[String(answer.status)] ?? responses[`${String(answer.status)[0]}XX`];
  assert.ok(response, `${id}: ${answer.status} is not described: ${answer.text}`);
  const resolved = "$ref" in response ? document.components.responses.error : response;
  const schema: unknown = resolved.content?.[JSON_TYPE]?.schema;
  if (schema === undefined) {
    assert.equal(answer.text, "", id);
    return;
  }
  const components = strict(document.components) as Schema;
  const validator = new SchemaValidator({ ...(schema as Schema), components }, "2020-12", false);
  const { errors } = validator.validate(answer.json);
  assert.deepEqual(errors, [], `${id}: ${answer.text}`);
}

describe("the document", () => {
  for (const prefix of ["", "/v2", "/v3", "/v4", "/v5"]) {
    it(`is valid OpenAPI under ${prefix}/openapi, and declares its base path`, async () => {
      const { status, json } = await harness.get(`${prefix}/openapi`);
      assert.equal(status, 200);
      const { valid, errors } = await new DocumentValidator().validate(json);
      assert.ok(valid, JSON.stringify(errors));
      assert.deepEqual(json.servers, [{ url: prefix === "" ? "/v5" : prefix }]);
    });
  }

  it("describes exactly the served routes", () => {
    const described = operations.map(({ method, path }) => `${method} ${path}`);
    // Holdfast's own route serves this path under each version.
    assert.ok(adminRoutes.peek("POST", ["v5", "query"]));
    assert.deepEqual(described.toSorted(), [...restateRoutes.operations, "POST /query"].toSorted());
  });

  it("has a unique name for each operation, and declares every path parameter", () => {
    assert.equal(new Set(operations.map(({ operation }) => operation.operationId)).size, operations.length);
    for (const { path, operation } of operations) {
      const inPath = (operation.parameters ?? []).filter((parameter) => parameter.in === "path");
      const names = inPath.map(({ name }) => `{${name}}`);
      assert.deepEqual(names, path.match(/\{\w+\}/g) ?? [], path);
    }
  });

  it("of each service is also valid", async () => {
    const { services } = (await harness.get("/v4/services")).json;
    assert.ok(services.length > 2);
    for (const { name } of services) {
      const { json } = await harness.get(`/v4/services/${name}/openapi`);
      const { valid, errors } = await new DocumentValidator().validate(json);
      assert.ok(valid, `${name}: ${JSON.stringify(errors)}`);
    }
  });

  it("requires a token if the server has one", async () => {
    const guarded = await AdminHarness.start({ token: TOKEN });
    const headers = { authorization: `Bearer ${TOKEN}` };
    const { json } = await guarded.get("/v3/openapi", { headers });
    await guarded.close();
    assert.ok((await new DocumentValidator().validate(json)).valid);
    assert.deepEqual(json.security, [{ token: [] }]);
    assert.equal(document.security, undefined);
  });
});

describe("responses match the document", () => {
  const rows: ReadonlyArray<readonly [id: string, request: string, body?: unknown]> = [
    ["health", "GET /health"],
    ["version", "GET /version"],
    ["cluster_health", "GET /cluster-health"],
    ["openapi_spec", "GET /openapi"],
    ["list_deployments", "GET /deployments"],
    ["get_deployment", "GET /deployments/{deployment}"],
    ["get_deployment", "GET /deployments/dp_1nobody"],
    ["create_deployment", "POST /deployments", { uri: "http://localhost:1" }],
    ["create_deployment", "POST /deployments", { uri: "http://localhost:9080", dry_run: true }],
    ["update_deployment", "PATCH /deployments/{deployment}", { additional_headers: { "x-a": "1" } }],
    [
      "bulk_delete_deployments",
      "POST /deployments/bulk-delete",
      { deployment_ids: ["dp_10000000000000000000000"] },
    ],
    ["list_services", "GET /services"],
    ["get_service", "GET /services/Counter"],
    ["modify_service", "PATCH /services/Counter", { journal_retention: "1h" }],
    ["get_service_openapi", "GET /services/Counter/openapi"],
    ["list_service_handlers", "GET /services/Counter/handlers"],
    ["get_service_handler", "GET /services/Counter/handlers/add"],
    ["modify_service_state", "POST /services/Counter/state", { object_key: "a", new_state: { n: [49] } }],
    ["change_invocations", "POST /internal/invocations_batch_operations/kill", { invocation_ids: ["x"] }],
    ["cancel_invocation", "PATCH /invocations/{invocation}/cancel"],
    ["delete_invocation", "DELETE /invocations/{invocation}?mode=Purge"],
    [
      "upsert_rules",
      "PUT /limits/rules",
      [{ pattern: "a", limits: { concurrency: 1 }, description: "one" }, { pattern: "b" }],
    ],
    ["upsert_rules", "PUT /limits/rules", [{ pattern: "a", precondition: { type: "does_not_exist" } }]],
    ["delete_rules", "POST /limits/rules/bulk-delete", [{ pattern: "b" }]],
    ["list_subscriptions", "GET /subscriptions"],
    [
      "create_kafka_cluster",
      "POST /kafka-clusters",
      { name: "main", properties: { "bootstrap.servers": "a:1" } },
    ],
    ["update_kafka_cluster", "PATCH /kafka-clusters/main", { properties: { "bootstrap.servers": "b:1" } }],
    ["get_kafka_cluster", "GET /kafka-clusters/main"],
    ["list_kafka_clusters", "GET /kafka-clusters"],
    ["delete_kafka_cluster", "DELETE /kafka-clusters/main"],
  ];
  for (const [id, request, body] of rows) {
    it(`${request} ${body === undefined ? "" : JSON.stringify(body)}`, async () => {
      const { deployments } = (await harness.get("/v4/deployments")).json;
      const invocation = await harness.invoke({ service: "Counter", handler: "add", key: "k" });
      const served = harness.engine.tables.deployments.get(deployments[0].id);
      if (served !== undefined) harness.engine.endpoints.set(served.url, served.manifest);
      const [method = "", path = ""] = request.split(" ");
      const filled = path.replace("{deployment}", deployments[0].id).replace("{invocation}", invocation);
      assertDescribed(id, await harness.send(method, `/v5${filled}`, body));
    });
  }

  it("unsupported operations return 501", async () => {
    const rejected = operations.filter(({ operation }) => "501" in operation.responses);
    assert.deepEqual(
      rejected.map(({ operation }) => operation.operationId),
      ["pause_vqueue", "resume_vqueue"],
    );
    for (const { method, path, operation } of rejected) {
      const filled = path.replaceAll(/\{\w+\}/g, "some");
      const response = await harness.send(method, `/v5${filled}`, method === "GET" ? undefined : {});
      assert.equal(response.status, 501, `${method} ${path}`);
      assertDescribed(operation.operationId, response);
    }
  });
});

describe("documented request bodies match what the routes read", () => {
  /** A value that is invalid for every request field. */
  const NEVER = [[]];
  const required: Readonly<Record<string, object>> = {
    create_deployment: { uri: "http://localhost:1" },
    bulk_delete_deployments: { deployment_ids: [] },
    modify_service_state: { object_key: "a", new_state: {} },
    change_invocations: { invocation_ids: [] },
    upsert_rules: { pattern: "a" },
    delete_rules: { pattern: "a" },
  };

  it("each field is validated", async () => {
    const { deployments } = (await harness.get("/v4/deployments")).json;
    let fields = 0;
    for (const { method, path, operation } of operations) {
      const reference = operation.requestBody?.content[JSON_TYPE]?.schema?.$ref?.split("/").at(-1);
      if (reference === undefined || operation.operationId === "query") continue;
      const filled = path
        .replace("{id}", deployments[0].id)
        .replace("{service}", "Counter")
        .replace("{change}", "kill");
      const { items, properties } = document.components.schemas[reference];
      for (const name of Object.keys(properties ?? items.properties)) {
        const input = { ...required[operation.operationId], [name]: NEVER };
        const rejected = await harness.send(method, `/v5${filled}`, items === undefined ? input : [input]);
        const status = operation.operationId === "bulk_delete_deployments" ? 400 : 422;
        assert.equal(rejected.status, status, `${method} ${path}: ${name}: ${rejected.text}`);
        assert.match(rejected.json.message, new RegExp(`"(\\[0\\]\\.)?${name}`));
        fields += 1;
      }
    }
    assert.ok(fields > 20, `${fields}`);
  });
});
