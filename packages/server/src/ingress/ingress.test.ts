import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import { formatAwakeableId, HoldfastError, MessageType } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { HttpServer } from "../base/http/http-server.ts";
import { value } from "../runtime/engine/testing/fake-engine.ts";
import { createIngress } from "./ingress.ts";
import { assertProblem, IngressHarness, listenOptions, settings } from "./testing/ingress-harness.ts";

const harness = await IngressHarness.start();
after(() => harness.close());

describe("ingress calls", () => {
  it("respond with the handler's output and the invocation ID", async () => {
    const response = await harness.request("/Greeter/greet", { json: { name: "Ada" } });
    assert.equal(response.status, 200);
    assert.equal(response.json, "hello Ada");
    assert.match(response.headers.get("x-restate-id") ?? "", /^inv_1\w{33}$/);
    assert.equal(response.headers.get("idempotency-expires"), null);
  });

  it("explain that the handler did not run if the call was dropped", async () => {
    const headers = { "x-holdfast-queue": "singleton=drop, group=hint" };
    await harness.request("/Greeter/hang/send", { headers });
    const { json } = await harness.request("/Greeter/hang", { headers });
    assert.deepEqual([json.error, json.docs], ["dropped", "docs/errors.md#dropped"]);
    assert.match(json.hint, /^The handler did not run/);
  });

  it("send no content type for an empty output, and accept GET and empty bodies", async () => {
    for (const init of [{ method: "GET" }, {}, { headers: { "content-type": "application/json" } }]) {
      const response = await harness.request("/Greeter/echo", init);
      assert.deepEqual(
        [response.status, response.text, response.headers.get("content-type")],
        [200, "", null],
      );
    }
  });

  it("accept keys with any characters, and a trailing slash", async () => {
    for (const [path, key] of [
      ["/Counter/a%2Fb/add", "a/b"],
      ["/Counter/%F0%9F%8C%B1/add/", "🌱"],
      [`/Counter/${"k".repeat(5_000)}/get`, "k".repeat(5_000)],
      ["/restate/call/Counter/k%20k/get", "k k"],
    ] as const) {
      assert.equal((await harness.request(path)).json, key);
    }
  });

  it("take the scope from the path, and the limit key from the header or the query", async () => {
    const flowOfLast = async (path: string, init = {}): Promise<unknown[]> => {
      assert.ok((await harness.request(path, init)).status < 300, path);
      const record = harness.engine.proposed.findLast(({ kind }) => kind === "invoke");
      return record?.kind === "invoke" ? [record.target.scope, record.target.limitKey] : [];
    };
    const headers = { "x-restate-limit-key": "a/b" };
    assert.deepEqual(await flowOfLast("/restate/scope/s/send/Greeter/echo"), ["s", undefined]);
    assert.deepEqual(await flowOfLast("/restate/scope/s/call/Greeter/echo?limit-key=x/"), ["s", "x"]);
    assert.deepEqual(await flowOfLast("/restate/scope/s/call/Greeter/echo?limit-key=x", { headers }), [
      "s",
      "a/b",
    ]);
    assert.deepEqual(await flowOfLast("/restate/scope/s/call/Greeter/echo?limit-key="), ["s", undefined]);
    assert.deepEqual(await flowOfLast("/Greeter/echo"), [undefined, undefined]);
  });

  it("get a different ID for the same keys in each scope", async () => {
    const lookup = async (scope?: string): Promise<string[]> => {
      const within = scope === undefined ? {} : { scope };
      const targets = [
        { target: "workflow", workflowName: "Deploy", workflowKey: "a", ...within },
        {
          target: "idempotentInvocation",
          service: "Greeter",
          handler: "echo",
          idempotencyKey: "k",
          ...within,
        },
      ];
      const responses = targets.map((json) => harness.request("/restate/lookup", { json }));
      return (await Promise.all(responses)).map(({ json }) => json["invocationId"]);
    };
    const ids = [await lookup(), await lookup("s"), await lookup("t")].flat();
    assert.equal(new Set(ids).size, 6);
    const headers = { "idempotency-key": "k" };
    const sent = await harness.request("/restate/scope/s/send/Greeter/echo?limit-key=a", { headers });
    assert.equal(sent.json["invocationId"], ids[3], "the limit key takes no part in it");
  });

  it("give a workflow run the ID that was looked up before it started, and the next run a different one", async () => {
    const json = { target: "workflow", workflowName: "Deploy", workflowKey: "monthly" };
    const lookup = async () => (await harness.request("/restate/lookup", { json })).json.invocationId;
    const start = async () => (await harness.request("/Deploy/monthly/run/send", { json: 1 })).json;
    const ids = [];
    for (const isLookedUp of [true, true, false, false]) {
      const before = isLookedUp ? await Promise.all([lookup(), lookup()]) : [];
      const responses = await Promise.all([start(), start()]);
      const id = await lookup();
      assert.deepEqual(new Set([...before, ...responses.map((each) => each.invocationId)]), new Set([id]));
      assert.equal(responses.filter((each) => each.status === "Accepted").length, 1);
      ids.push(id);
      await harness.engine.propose({ kind: "kill", id });
      await harness.engine.propose({ kind: "purge", id, journalOnly: false });
    }
    assert.equal(new Set(ids).size, 4);
  });

  it("store only allowlisted headers", async () => {
    const { json } = await harness.request("/Greeter/echo", {
      json: 1,
      headers: {
        authorization: "Bearer canary",
        cookie: "canary=1",
        "x-api-key": "canary",
        "x-restate-id": "canary",
        "x-request-id": "r1",
        traceparent: "00-1-2-01",
      },
    });
    assert.deepEqual(json.headers.map(([name]: [string]) => name).toSorted(), [
      "content-type",
      "traceparent",
      "x-request-id",
    ]);
    assert.doesNotMatch(JSON.stringify(harness.engine.proposed.at(-1)), /canary/);
  });

  it("return a handler's failure with its code, and identify the handler as its source", async () => {
    const metadata = [
      ["order", "o1"],
      ["holdfast.name", "TerminalError"],
      ["holdfast.code", "teapot"],
      ["holdfast.data", '{"cups":2}'],
      ["holdfast.stack", "Error: x\n    at brew (pot.ts:1:1)"],
    ];
    const response = await harness.request("/Greeter/fail", {
      json: { code: 418, message: "short and stout", metadata },
    });
    const problem = assertProblem(response, 418, "teapot", "invocation");
    assert.equal(problem.message, "short and stout");
    assert.deepEqual(problem.metadata, { order: "o1" });
    assert.deepEqual(problem.details, { name: "TerminalError", data: { cups: 2 } });
    assert.ok(response.headers.get("x-restate-id"));
  });

  it("list the names and codes of Holdfast errors among a failure's causes, and nothing else about them", async () => {
    const timeout = { $error: { name: "TimeoutError", message: "canary", code: 23 } };
    const library = { $error: { name: "Error", message: "canary", code: "canary", cause: timeout } };
    const terminal = { $error: { name: "TerminalError", message: "canary", code: "empty", cause: library } };
    for (const [cause, details] of [
      [
        JSON.stringify(terminal),
        { causes: [{ name: "TerminalError", code: "empty" }, { name: "TimeoutError" }] },
      ],
      ['{"$error":{"name":"Error","message":"canary","cause":null}}', undefined],
      ["canary", undefined],
    ] as const) {
      const response = await harness.request("/Greeter/fail", {
        json: { code: 500, message: "m", metadata: [["holdfast.cause", cause]] },
      });
      const problem = assertProblem(response, 500, "invocation-failed", "invocation");
      assert.deepEqual(problem.details, details);
      assert.doesNotMatch(JSON.stringify(problem), /canary/);
    }
  });

  it("respond with 500 for a failure whose code is not an HTTP error status", async () => {
    for (const code of [7, 200, 600, 70_000]) {
      assertProblem(
        await harness.request("/Greeter/fail", { json: { code, message: "m" } }),
        500,
        "invocation-failed",
        "invocation",
      );
    }
  });

  it("keep running when the caller disconnects, and free the waiter", async () => {
    const waiting = harness.engine.listenerCount;
    const controller = new AbortController();
    const pending = fetch(`${harness.server.url}/Greeter/hang`, {
      method: "POST",
      signal: controller.signal,
    });
    await until(() => harness.engine.listenerCount === waiting + 1);
    controller.abort();
    await assert.rejects(pending);
    await until(() => harness.engine.listenerCount === waiting);
    const id = harness.lastInvoked();
    assert.equal(harness.engine.tables.invocations.get(id)?.status, "running");
    await harness.engine.propose({ kind: "kill", id });
  });

  it("over the waiting limit are rejected with Retry-After, and are not started", async () => {
    const controller = new AbortController();
    const waiting = harness.engine.listenerCount;
    const pending = [1, 2, 3].map(() =>
      fetch(`${harness.server.url}/Greeter/hang`, { method: "POST", signal: controller.signal }).catch(
        () => {},
      ),
    );
    await until(() => harness.engine.listenerCount === waiting + 3);
    const response = await harness.request("/Greeter/hang");
    assertProblem(response, 429, "overloaded");
    assert.equal(response.json.details.name, "ingress.waitingCallsMax");
    assert.equal(response.headers.get("retry-after"), "1");
    assert.equal((await harness.request("/Greeter/echo/send")).status, 202);
    controller.abort();
    await Promise.all(pending);
    await until(() => harness.engine.listenerCount === waiting);
  });
});

describe("ingress sends", () => {
  it("are accepted immediately", async () => {
    const response = await harness.request("/Greeter/hang/send");
    assert.equal(response.status, 202);
    assert.deepEqual(response.json, {
      invocationId: response.headers.get("x-restate-id"),
      status: "Accepted",
    });
  });

  it("can be delayed, and report their start time", async () => {
    for (const delay of ["60s", "PT1M", "1m", "60 sec", "60000ms"]) {
      for (const path of ["/Greeter/echo/send", "/restate/send/Greeter/echo"]) {
        const { status, json } = await harness.request(`${path}?delay=${encodeURIComponent(delay)}`);
        assert.equal(status, 202);
        assert.equal(json.executionTime, "2030-01-01T00:01:00.000Z");
        assert.equal(harness.engine.tables.invocations.get(json.invocationId)?.status, "scheduled");
      }
    }
  });
});

describe("idempotency keys", () => {
  it("return the first result from its stored completion, with its expiry", async () => {
    const init = { json: { name: "Ada" }, headers: { "idempotency-key": "k1" } };
    const first = await harness.request("/Greeter/greet", init);
    const second = await harness.request("/Greeter/greet", init);
    assert.deepEqual(
      [first.text, first.headers.get("x-restate-id")],
      [second.text, second.headers.get("x-restate-id")],
    );
    assert.equal(first.headers.get("idempotency-expires"), null);
    assert.equal(second.headers.get("idempotency-expires"), "2030-01-02T00:00:00.000Z");
  });

  it("reject a different body, even while the first call is still running", async () => {
    await harness.request("/Greeter/greet", { json: { name: "A" }, headers: { "idempotency-key": "k2" } });
    const response = await harness.request("/Greeter/greet", {
      json: { name: "B" },
      headers: { "idempotency-key": "k2" },
    });
    assertProblem(response, 409, "idempotency-conflict");
    await harness.request("/Greeter/hang/send", { json: 1, headers: { "idempotency-key": "k3" } });
    assertProblem(
      await harness.request("/Greeter/hang", { json: 2, headers: { "idempotency-key": "k3" } }),
      409,
      "idempotency-conflict",
    );
  });

  it("treat equivalent JSON as the same body, but distinguish large integers", async () => {
    const headers = { "idempotency-key": "spelt", "content-type": "application/json" };
    const send = (body) => harness.request("/Greeter/hang/send", { body, headers });
    await send('{"name":"é","order":9007199254740993}');
    const again = await send('{ "order": 9007199254740993, "name": "\\u00e9" }\n');
    assert.equal(again.json.status, "PreviouslyAccepted");
    assertProblem(await send('{"name":"é","order":9007199254740992}'), 409, "idempotency-conflict");
  });

  it("report a second send as previously accepted, and let a call join the first", async () => {
    const init = { headers: { "idempotency-key": "k4" } };
    const first = await harness.request("/Greeter/hang/send", init);
    assert.equal((await harness.request("/Greeter/hang/send", init)).json.status, "PreviouslyAccepted");
    const waiting = harness.engine.listenerCount;
    const joined = harness.request("/Greeter/hang", init);
    await until(() => harness.engine.listenerCount === waiting + 1);
    await harness.engine.propose({ kind: "kill", id: first.json.invocationId });
    const { docs, hint } = assertProblem(await joined, 409, "killed", "invocation");
    assert.equal(docs, "docs/errors.md#killed");
    assert.doesNotMatch(hint, /The handler failed/);
  });

  it("wait for the replacement call if the completion of its predecessor is reported late", async (t) => {
    const { engine } = harness;
    const init = { json: { name: "Ada" }, headers: { "idempotency-key": "taken-back" } };
    const { invocationId: id } = (await harness.request("/Greeter/greet/send?delay=1h", init)).json;
    const submit = engine.submit.bind(engine);
    const { mock } = t.mock.method(engine, "submit", (...proposal: Parameters<typeof submit>) => {
      mock.restore();
      submit({ kind: "cancel", id }, () => {});
      submit(...proposal);
    });
    assert.equal((await harness.request("/Greeter/greet", init)).json, "hello Ada");
  });

  it("can be used to look up the invocation", async () => {
    const { headers } = await harness.request("/Greeter/greet", {
      json: { name: "Ada" },
      headers: { "idempotency-key": "k5" },
    });
    const path = "/restate/invocation/Greeter/greet/k5";
    for (const verb of ["attach", "output"]) {
      const response = await harness.get(`${path}/${verb}`);
      assert.deepEqual([response.status, response.json], [200, "hello Ada"]);
      assert.equal(response.headers.get("x-restate-id"), headers.get("x-restate-id"));
    }
    const target = {
      target: "idempotentInvocation",
      service: "Greeter",
      handler: "greet",
      idempotencyKey: "k5",
    };
    assert.equal((await harness.request("/restate/output", { json: target })).json, "hello Ada");
    assert.equal(
      (await harness.request("/restate/lookup", { json: target })).json.invocationId,
      headers.get("x-restate-id"),
    );
    await harness.request("/Counter/c/get", { headers: { "idempotency-key": "k6" } });
    assert.equal((await harness.get("/restate/invocation/Counter/c/get/k6/attach")).json, "c");
  });
});

describe("workflows", () => {
  it("run once per key, and attach and output return the result", async () => {
    const first = await harness.request("/Deploy/w1/run/send");
    const id = first.json.invocationId;
    assertProblem(await harness.get("/restate/workflow/Deploy/w1/output"), 470, "output-not-ready");
    assert.equal((await harness.request("/Deploy/w1/run/send")).json.status, "PreviouslyAccepted");
    const again = await harness.request("/Deploy/w1/run");
    assertProblem(again, 409, "workflow-already-started");
    assert.equal(again.headers.get("x-restate-id"), id);
    const attached = harness.get("/restate/workflow/Deploy/w1/attach");
    await until(() => harness.engine.listenerCount === 1);
    harness.engine.send(id, 1, [
      { type: MessageType.Output, result: value("live") },
      { type: MessageType.End },
    ]);
    assert.equal((await attached).json, "live");
    const json = { target: "workflow", workflowName: "Deploy", workflowKey: "w1" };
    assert.equal((await harness.request("/restate/attach", { json })).json, "live");
    assert.equal((await harness.get(`/restate/output/${id}`)).json, "live");
    assert.equal((await harness.get(`/restate/invocation/${id}/output`)).json, "live");
    assertProblem(await harness.request("/Deploy/w1/run"), 409, "workflow-already-started");
  });

  it("report their status by ID and by key", async () => {
    const status = async (path: string, json?: unknown): Promise<unknown> => {
      const response = await harness.request(
        `/restate/status${path}`,
        json === undefined ? { method: "GET" } : { json },
      );
      assert.equal(response.status, 200, response.text);
      return response.json;
    };
    const later = await harness.request("/Greeter/greet/send?delay=1h", { json: { name: "Ada" } });
    assert.deepEqual(await status(`/${later.json.invocationId}`), { stage: "created" });
    const id = (await harness.request("/Deploy/w0/run/send")).json.invocationId;
    const target = { target: "workflow", workflowName: "Deploy", workflowKey: "w0" };
    assert.deepEqual(await status("", target), { stage: "started" });
    const metadata = [
      ["region", "eu"],
      ["holdfast.stack", "at home"],
    ] as const;
    harness.engine.send(id, 1, [
      {
        type: MessageType.Output,
        result: { kind: "failure", failure: { code: 418, message: "no", metadata } },
      },
      { type: MessageType.End },
    ]);
    const error = { code: 418, message: "no", metadata: { region: "eu" } };
    assert.deepEqual(await status(`/${id}`), { stage: "completed", error });
    const unknown = { ...target, workflowKey: "nobody" };
    assertProblem(await harness.request("/restate/status", { json: unknown }), 404, "invocation-not-found");
  });

  it("have promises that are settled once", async () => {
    await harness.request("/Deploy/w2/run/send");
    const path = "/restate/promises/Deploy/w2/approval";
    assert.deepEqual((await harness.get(path)).json, { status: "pending" });
    const now = await harness.request(`${path}/resolve`, { json: { by: "ada", at: 1 } });
    assert.deepEqual(
      [now.status, now.json],
      [200, { settled: "now", status: "resolved", value: { by: "ada", at: 1 } }],
    );
    assert.deepEqual((await harness.get(path)).json, {
      status: "resolved",
      value: { by: "ada", at: 1 },
    });
    const same = await harness.request(`${path}/resolve`, { json: { at: 1, by: "ada" } });
    assert.deepEqual([same.status, same.json.settled], [200, "already"]);
    const other = await harness.request(`${path}/resolve`, { json: { by: "bob" } });
    const problem = assertProblem(other, 409, "promise-already-completed");
    assert.deepEqual(problem.details?.["existing"], { status: "resolved", value: { by: "ada", at: 1 } });
    assertProblem(await harness.request(`${path}/reject`, { body: "no" }), 409, "promise-already-completed");
  });

  it("have promises that can be settled and inspected before the workflow starts", async () => {
    const path = "/restate/promises/Deploy/early/approval";
    assert.deepEqual((await harness.get(path)).json, { status: "pending" });
    assert.equal((await harness.request(`${path}/resolve`, { json: { by: "ada" } })).json.settled, "now");
    const there = { status: "resolved", value: { by: "ada" } };
    assert.deepEqual((await harness.get(path)).json, there);
    await harness.request("/Deploy/early/run/send");
    assert.deepEqual((await harness.get(path)).json, there);
  });

  it("have promises that can be rejected, and that close with the workflow", async () => {
    const { json } = await harness.request("/Foreign/w3/run/send");
    const rejected = await harness.request("/restate/promises/Foreign/w3/free/reject", {
      json: { message: "no", code: 403 },
    });
    assert.deepEqual(rejected.json, {
      settled: "now",
      status: "rejected",
      failure: { code: 403, message: "no" },
    });
    await harness.engine.propose({ kind: "kill", id: json.invocationId });
    assertProblem(
      await harness.request("/restate/promises/Foreign/w3/late/resolve"),
      409,
      "workflow-completed",
    );
  });
});

describe("awakeables", () => {
  it("are completed once, by any caller that knows the ID", async () => {
    const { json } = await harness.request("/Greeter/hang/send");
    const id = formatAwakeableId(json.invocationId, 17);
    const first = await harness.request(`/restate/awakeables/${id}/resolve`, { json: { ok: true } });
    assert.deepEqual([first.status, first.json], [202, { status: "accepted" }]);
    assert.deepEqual((await harness.request(`/restate/a/${id}/reject`, { body: "late" })).json, {
      status: "ignored",
    });
    await harness.engine.propose({ kind: "kill", id: json.invocationId });
    assert.deepEqual((await harness.request(`/restate/a/${id}/resolve`, { json: 1 })).json, {
      status: "ignored",
    });
    const other = formatAwakeableId(json.invocationId, 18);
    const late = await harness.request(`/restate/a/${other}/resolve`, { json: 1 });
    assert.deepEqual([late.status, late.json], [202, { status: "ignored" }]);
  });

  it("are ignored if the invocation does not exist, so that a webhook is not retried forever", async () => {
    const unknown = harness.engine.invocationIdFor({ service: "", handler: "", key: "", isRun: false });
    for (const verb of ["resolve", "reject"]) {
      const response = await harness.request(`/restate/a/${formatAwakeableId(unknown, 17)}/${verb}`, {
        json: "late",
      });
      assert.deepEqual([response.status, response.json], [202, { status: "ignored" }]);
    }
  });

  it("reject bodies that the handler could not read, and signals that are not awakeables", async () => {
    const { json } = await harness.request("/Greeter/hang/send");
    const id = formatAwakeableId(json.invocationId, 17);
    for (const [body, type] of [
      ["{", "application/json"],
      ["status=paid&ref=77", "application/x-www-form-urlencoded"],
      ["paid", "text/plain"],
    ] as const) {
      const malformed = { body, headers: { "content-type": type } };
      assertProblem(await harness.request(`/restate/a/${id}/resolve`, malformed), 400, "body-invalid-json");
    }
    // This is curl's default content type.
    const form = { body: '{"paid":true}', headers: { "content-type": "application/x-www-form-urlencoded" } };
    assert.equal((await harness.request(`/restate/a/${id}/resolve`, form)).status, 202);
    const cancel = formatAwakeableId(json.invocationId, 1);
    assertProblem(await harness.request(`/restate/a/${cancel}/resolve`), 400, "awakeable-id-invalid");
  });
});

describe("the ingress", () => {
  it("is healthy while the engine is, and lists the services", async () => {
    const response = await harness.get("/restate/health");
    assert.deepEqual(response.json, { services: ["Counter", "Deploy", "Foreign", "Greeter", "Secret"] });
    harness.engine.healthNow = { status: "failed", reason: "the disk is gone" };
    assertProblem(await harness.get("/restate/health"), 503, "shutting-down");
    harness.engine.healthNow = {};
  });

  it("reports on every route that the engine is not accepting work, and starts nothing", async () => {
    const before = harness.engine.proposed.length;
    const { json } = await harness.request("/Deploy/refusing/run/send");
    for (const [code, status] of [
      ["overloaded", 429],
      ["disk-full", 507],
      ["shutting-down", 503],
    ] as const) {
      harness.engine.refusal = new HoldfastError(code, { reason: "test" });
      for (const path of [
        "/Greeter/echo",
        "/Greeter/echo/send",
        `/restate/a/${formatAwakeableId(json.invocationId, 17)}/resolve`,
        "/restate/promises/Deploy/refusing/anything/resolve",
      ]) {
        assertProblem(await harness.request(path), status, code);
      }
      harness.engine.isBehind = true;
      const path = "/restate/promises/Deploy/refusing/anything";
      assertProblem(await harness.get(path), status, code);
      harness.engine.isBehind = false;
    }
    harness.engine.refusal = undefined;
    assert.equal(harness.engine.proposed.length, before + 1);
    assert.equal(harness.engine.listenerCount, 0);
  });

  it("responds to an attach only with durable results", async () => {
    const { json } = await harness.request("/Greeter/echo/send");
    await until(() => harness.engine.tables.invocations.get(json.invocationId)?.status === "completed");
    harness.engine.isBehind = true;
    const before = harness.engine.waited;
    assert.equal((await harness.get(`/restate/attach/${json.invocationId}`)).status, 200);
    assert.equal(harness.engine.waited, before + 1);
    harness.engine.isBehind = false;
  });

  it("reports an invocation as missing only once that is durable, because its completion may retain nothing", async () => {
    const { json } = await harness.request("/Greeter/echo/send");
    await until(() => harness.engine.tables.invocations.get(json.invocationId)?.status === "completed");
    await harness.engine.propose({ kind: "purge", id: json.invocationId, journalOnly: false });
    for (const verb of ["attach", "output"]) {
      harness.engine.isBehind = true;
      const before = harness.engine.waited;
      const gone = await harness.get(`/restate/${verb}/${json.invocationId}`);
      assertProblem(gone, 404, "invocation-not-found");
      assert.equal(harness.engine.waited, before + 1);
      harness.engine.isBehind = false;
    }
  });

  it("allows cross-origin calls and reads only from the configured origins", async () => {
    const open = createIngress(harness.engine, { ...settings, corsOrigins: ["http://app.example"] });
    const other = await HttpServer.listen(listenOptions(open));
    const headers = { origin: "http://app.example", "sec-fetch-site": "cross-site" };
    const preflight = await fetch(`${other.url}/Greeter/echo`, {
      method: "OPTIONS",
      headers: { ...headers, "access-control-request-headers": "content-type" },
    });
    assert.deepEqual(
      [
        preflight.status,
        preflight.headers.get("access-control-allow-origin"),
        preflight.headers.get("access-control-allow-headers"),
      ],
      [204, "http://app.example", "content-type"],
    );
    const call = await fetch(`${other.url}/Greeter/echo`, { method: "POST", headers });
    assert.equal(call.status, 200);
    assert.match(call.headers.get("access-control-expose-headers") ?? "", /x-restate-id/);
    assert.match(call.headers.get("access-control-expose-headers") ?? "", /x-holdfast-final/);
    const evil = await fetch(`${other.url}/Greeter/echo`, {
      method: "POST",
      headers: { origin: "http://evil.example" },
    });
    assert.equal(evil.status, 403);
    await other.close();
  });
});
