import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { DEPLOYMENT } from "../../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "../testing/admin-harness.ts";

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

/** The options of a service that sets none of its own. */
const DEFAULTS = {
  idempotency_retention: "1d",
  journal_retention: "1d",
  inactivity_timeout: "1m",
  abort_timeout: "10m",
  enable_lazy_state: false,
  state_preload_policy: "All",
  retry_policy: {
    initial_interval: "500ms",
    exponentiation_factor: 2,
    max_attempts: 70,
    max_interval: "1m",
    on_max_attempts: "Pause",
  },
};
const ANY = { input_description: "JSON or nothing", output_description: "JSON or nothing" };

describe("services in Restate's format", () => {
  it("include their type, their revision and all effective options", async () => {
    const { status, json } = await harness.get("/v3/services/Counter");
    assert.equal(status, 200);
    assert.deepEqual(json, {
      name: "Counter",
      public: true,
      ty: "VirtualObject",
      handlers: [
        { name: "add", public: true, ty: "Exclusive", ...ANY, ...DEFAULTS },
        { name: "get", public: true, ty: "Shared", ...ANY, ...DEFAULTS },
      ],
      deployment_id: DEPLOYMENT,
      revision: 1,
      ...DEFAULTS,
    });
    const names = (await harness.get("/v2/services")).json.services.map(({ name }: { name: string }) => name);
    assert.deepEqual(names, ["Counter", "Deploy", "Foreign", "Greeter", "Secret"]);
  });

  it("include a workflow's retention, and omit the type for handlers of a plain service", async () => {
    const deploy = (await harness.get("/v4/services/Deploy")).json;
    assert.equal(deploy.workflow_completion_retention, "1d");
    const [run, status] = deploy.handlers;
    assert.deepEqual([run.ty, run.workflow_completion_retention], ["Workflow", "1d"]);
    assert.deepEqual([status.ty, status.workflow_completion_retention], ["Shared", undefined]);
    const greet = (await harness.get("/v3/services/Greeter/handlers/greet")).json;
    assert.deepEqual(
      [greet.name, greet.ty, greet.input_json_schema.required],
      ["greet", undefined, ["name"]],
    );
    const { handlers } = (await harness.get("/services/Greeter/handlers")).json;
    assert.deepEqual(
      handlers.map(({ name }: { name: string }) => name),
      ["echo", "fail", "greet", "hang", "hidden"],
    );
  });

  it("are merged with Holdfast's format on an unversioned path", async () => {
    const both = (await harness.get("/services/Counter")).json;
    assert.deepEqual([both.kind, both.ty], ["object", "VirtualObject"]);
    assert.deepEqual([both.deployment, both.deployment_id], [DEPLOYMENT, DEPLOYMENT]);
    const [add] = both.handlers;
    assert.deepEqual(
      [add.name, add.kind, add.ty, add.abortTimeoutMs],
      ["add", "exclusive", "Exclusive", 600_000],
    );
    const list = (await harness.get("/services")).json;
    assert.equal(list.items.length, list.services.length);
  });

  it("return 404 in the requested format if they are unknown", async () => {
    const theirs = await harness.get("/v3/services/Nobody");
    assert.deepEqual([theirs.status, theirs.json.restate_code], [404, null]);
    assert.match(theirs.json.message, /"Nobody" is not registered/);
    assert.equal((await harness.get("/services/Nobody/handlers")).status, 404);
    assert.equal((await harness.get("/services/Greeter/handlers/nobody")).status, 404);
    assert.equal((await harness.get("/services/Nobody")).json.error, "service-not-found");
  });
});

describe("a service's OpenAPI document", () => {
  type Operation = {
    readonly operationId: string;
    readonly parameters: ReadonlyArray<{ readonly $ref: string }>;
    readonly requestBody: {
      readonly content: Readonly<Record<string, { readonly schema: { readonly required?: string[] } }>>;
    };
    readonly responses: Readonly<Record<string, unknown>>;
  };
  const operations = async (
    service: string,
  ): Promise<Record<string, { readonly post: Operation; readonly get?: Operation }>> => {
    const { json } = await harness.get(`/services/${service}/openapi`);
    assert.deepEqual([json.openapi, json.servers], ["3.1.0", [{ url: "http://localhost:8080" }]]);
    // Every reference resolves.
    for (const [, path = ""] of JSON.stringify(json).matchAll(/"\$ref":"#\/([^"]*)"/g)) {
      let at = json;
      for (const name of path.split("/")) at = at[name];
      assert.equal(typeof at, "object", path);
    }
    return json.paths;
  };

  it("lists the calls, sends and results of public handlers, with their input schemas", async () => {
    const paths = await operations("Greeter");
    const names = ["echo", "fail", "greet", "hang"].flatMap((name) => [
      `/restate/call/Greeter/${name}`,
      `/restate/send/Greeter/${name}`,
      `/restate/scope/{scope}/call/Greeter/${name}`,
      `/restate/scope/{scope}/send/Greeter/${name}`,
      `/restate/invocation/Greeter/${name}/{idempotencyKey}/attach`,
      `/restate/invocation/Greeter/${name}/{idempotencyKey}/output`,
    ]);
    const results = ["attach", "output", "status"].flatMap((question) => [
      `/restate/${question}`,
      `/restate/${question}/{invocationId}`,
    ]);
    assert.deepEqual(Object.keys(paths).toSorted(), [...names, ...results].toSorted());
    const greet = paths["/restate/call/Greeter/greet"]?.post;
    assert.deepEqual(greet?.requestBody.content["application/json"]?.schema.required, ["name"]);
    assert.deepEqual(Object.keys(greet?.responses ?? {}), ["200", "default"]);
    assert.deepEqual(Object.keys(paths["/restate/send/Greeter/greet"]?.post.responses ?? {}), [
      "202",
      "default",
    ]);
  });

  it("requires the key for an object, and has no idempotency key for a workflow's run", async () => {
    const refs = (operation: Operation | undefined) =>
      operation?.parameters.map(({ $ref }) => $ref.split("/").at(-1));
    const counter = await operations("Counter");
    assert.deepEqual(refs(counter["/restate/call/Counter/{key}/add"]?.post), ["key", "idempotencyKey"]);
    const scoped = counter["/restate/scope/{scope}/send/Counter/{key}/add"]?.post;
    assert.deepEqual(refs(scoped), ["scope", "key", "idempotencyKey", "delay", "limitKey"]);
    assert.equal(scoped?.operationId, "addSendScoped");
    const deploy = await operations("Deploy");
    assert.deepEqual(refs(deploy["/restate/send/Deploy/{key}/run"]?.post), ["key", "delay"]);
    assert.deepEqual(refs(deploy["/restate/workflow/Deploy/{key}/output"]?.get), ["key"]);
    assert.equal(deploy["/restate/workflow/Deploy/{key}/output"]?.get?.operationId, "runOutput");
  });
});

describe("services that use Restate's SDKs", () => {
  it("are shown with their input and output rules", async () => {
    const uri = "http://localhost:8100";
    const rules = {
      inputRule: { isRequired: true, contentType: "text/plain", jsonSchema: { type: "string" } },
      outputRule: { contentType: "image/png" },
    };
    const services = [
      {
        name: "Painter",
        kind: "service" as const,
        handlers: [
          { name: "anything", kind: "plain" as const, lazyState: true },
          { name: "paint", kind: "plain" as const, ...rules },
        ],
      },
    ];
    const restate = {
      minProtocolVersion: 5,
      maxProtocolVersion: 7,
      mode: "request-response",
      http: "2",
    } as const;
    harness.engine.endpoints.set(uri, manifestOf(services, { wires: ["restate"], restate }));
    const registered = (await harness.send("POST", "/deployments", { uri })).json;
    assert.deepEqual([registered.min_protocol_version, registered.max_protocol_version], [5, 7]);
    const shown = (await harness.get(`/v3/deployments/${registered.id}`)).json;
    assert.deepEqual([shown.protocol_type, shown.http_version], ["RequestResponse", "HTTP/2.0"]);
    const [anything, paint] = shown.services[0].handlers;
    assert.deepEqual([anything.input_description, anything.output_description], ["anything", "anything"]);
    assert.deepEqual(
      [anything.enable_lazy_state, anything.state_preload_policy, paint.state_preload_policy],
      [true, { Partial: [] }, "All"],
    );
    assert.equal(paint.input_description, "a body of content-type text/plain");
    assert.equal(paint.output_description, "a body of content-type image/png");
    assert.deepEqual(paint.input_json_schema, { type: "string" });
    const [, ours] = (await harness.get("/services/Painter")).json.handlers;
    assert.deepEqual([ours.inputSchema, ours.inputContentType], [{ type: "string" }, "text/plain"]);
    const { paths } = (await harness.get("/services/Painter/openapi")).json;
    const { requestBody, responses } = paths["/restate/call/Painter/paint"].post;
    assert.deepEqual(requestBody, {
      required: true,
      content: { "text/plain": { schema: { type: "string" } } },
    });
    assert.deepEqual(Object.keys(responses["200"].content), ["image/png"]);
    assert.deepEqual(Object.keys(paths["/restate/call/Painter/anything"].post.requestBody.content), ["*/*"]);
  });
});

describe("changing a service", () => {
  it("makes a private service public and private again, for all its handlers", async () => {
    const opened = await harness.send("PATCH", "/services/Secret", { public: true });
    assert.deepEqual([opened.status, opened.json.public, opened.json.handlers[0].public], [200, true, true]);
    assert.equal((await harness.get("/services/Secret")).json.public, true);
    const closed = await harness.send("PATCH", "/v3/services/Secret", { public: false });
    assert.deepEqual([closed.json.public, closed.json.handlers[0].public], [false, false]);
  });

  it("accepts durations in both formats, and leaves the other options unchanged", async () => {
    await harness.send("PATCH", "/v3/services/Deploy", {
      workflow_completion_retention: "PT2H",
      public: false,
    });
    const { json } = await harness.send("PATCH", "/v3/services/Deploy", {
      idempotency_retention: "30s",
      journal_retention: "0s",
      inactivity_timeout: "1h 30m",
      abort_timeout: "P1D",
    });
    assert.equal(json.workflow_completion_retention, "2h");
    assert.equal(json.public, false);
    assert.deepEqual(
      [json.idempotency_retention, json.journal_retention, json.inactivity_timeout, json.abort_timeout],
      ["30s", "0s", "1h 30m", "1d"],
    );
    assert.equal(
      harness.engine.tables.handlerSettings(DEPLOYMENT, "Deploy", "run").abortTimeoutMs,
      86_400_000,
    );
  });

  const rejections: ReadonlyArray<readonly [string, string, unknown, number, RegExp]> = [
    [
      "a duration that is none",
      "/services/Counter",
      { abort_timeout: "soon" },
      422,
      /"abort_timeout" must be/,
    ],
    [
      "a value of another kind",
      "/services/Counter",
      { public: "yes" },
      422,
      /"public" must be true or false/,
    ],
    [
      "a workflow's option elsewhere",
      "/services/Counter",
      { workflow_completion_retention: "1d" },
      400,
      /no workflow/,
    ],
    ["a service that is not there", "/services/Nobody", { public: true }, 404, /not registered/],
  ];
  for (const [what, path, body, status, message] of rejections) {
    it(`is rejected for ${what}: ${status}`, async () => {
      const response = await harness.send("PATCH", path, body);
      assert.deepEqual([response.status, response.json.restate_code], [status, null]);
      assert.match(response.json.message, message);
    });
  }
});

describe("replacing state", () => {
  const bytes = (text: string): number[] => [...Buffer.from(text)];
  const replace = (body: unknown, service = "Counter") =>
    harness.send("POST", `/services/${service}/state`, body);

  it("stores the bytes of each value, and removes all of the old state", async () => {
    const first = await replace({ object_key: "a", new_state: { total: bytes("1"), name: bytes('"x"') } });
    assert.deepEqual([first.status, first.text], [202, ""]);
    assert.deepEqual((await harness.get("/services/Counter/state/a")).json.entries, { total: 1, name: "x" });
    await replace({ object_key: "a", new_state: { total: bytes("2") }, version: "1", scope: null });
    assert.deepEqual((await harness.get("/services/Counter/state/a")).json.entries, { total: 2 });
  });

  const rejections: ReadonlyArray<readonly [string, unknown, string, number]> = [
    ["another version", { object_key: "a", new_state: {}, version: "7" }, "Counter", 409],
    [
      "a version that we cannot have given",
      { object_key: "a", new_state: {}, version: "xyz" },
      "Counter",
      400,
    ],
    ["a plain service", { object_key: "a", new_state: {} }, "Greeter", 400],
    ["an unknown service", { object_key: "a", new_state: {} }, "Nobody", 404],
    ["no key", { new_state: {} }, "Counter", 422],
    ["an empty key", { object_key: "", new_state: {} }, "Counter", 400],
    ["a value that is not a byte array", { object_key: "a", new_state: { a: [256] } }, "Counter", 422],
    ["a scope that cannot be one", { object_key: "a", new_state: {}, scope: "a b" }, "Counter", 400],
  ];
  for (const [what, body, service, status] of rejections) {
    it(`is rejected for ${what}: ${status}`, async () => {
      const response = await replace(body, service);
      assert.deepEqual([response.status, response.json.restate_code], [status, null], response.text);
    });
  }
});
