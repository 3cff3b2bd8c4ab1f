import assert from "node:assert/strict";
import { it } from "node:test";

import { AdminHarness } from "../../testing/admin-harness.ts";

it("rejects a user value that contains an integer that parsing would round", async (t) => {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  const id = await harness.invoke({ service: "Greeter", handler: "echo" });
  const value = '{"id":9007199254740993}';
  for (const [method, path, body] of [
    ["POST", "/schedules", `{"name":"n","service":"Greeter","handler":"echo","every":"1h","input":${value}}`],
    ["PUT", "/services/Counter/state/k", `{"entries":${value}}`],
    ["PATCH", "/services/Counter/state/k", `{"entries":${value}}`],
    ["PATCH", `/invocations/${id}/complete-step`, `{"value":${value}}`],
    ["POST", "/invocations/bulk", `{"action":"restart","filter":{"service":"Greeter"},"patch":${value}}`],
    ["POST", "/query", '{"query":"SELECT ?","parameters":[9007199254740993]}'],
  ]) {
    const response = await harness.send(method, path, undefined, {
      body,
      headers: { "content-type": "application/json" },
    });
    assert.equal(response.status, 400, path);
    assert.match(response.json.message, /contains the integer 9007199254740993/, path);
  }
});
