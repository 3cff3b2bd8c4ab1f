import assert from "node:assert/strict";
import { it } from "node:test";

import { ApiHarness } from "./testing/api-harness.ts";

async function send({ url }: ApiHarness, line: string, body: object = {}): Promise<number> {
  const [method, path] = line.split(" ");
  const response = await fetch(url + path, {
    method,
    body: JSON.stringify(body),
  });
  await response.arrayBuffer();
  return response.status;
}

it("accepts the extra fields that a client adds to its requests, and warns once", async () => {
  const warnings: string[] = [];
  await using api = await ApiHarness.open({ onWarning: (message) => warnings.push(message) });
  const live = await api.world.deploy();
  await api.world.deploy();
  assert.equal(await send(api, "POST /rollback", { app: "shop", project: 42 }), 200);
  assert.equal(await send(api, `POST /v1/deployments/${live}/stop`, { app: "chatbot", env: "prod" }), 204);
  await send(api, `POST /v1/deployments/${live}/stop`, { app: "chatbot", env: "prod" });
  assert.deepEqual(
    warnings.map((text) => /ignores: (.*?)\./.exec(text)?.[1]),
    ["project", "app, env"],
  );
});

it("names ignored input in a header, and rejects it before any change if the client prefers that", async () => {
  await using api = await ApiHarness.open({ onWarning: () => undefined });
  await api.world.deploy();
  const live = await api.world.deploy();
  const missing = "/v1/projects/shop/environments/missing";
  for (const [method, path, body, name] of [
    ["POST", "/rollback", { app: "missing", env: "staging" }, "env"],
    ["POST", `${missing}/stop`, { ifrevision: "1" }, "ifrevision"],
    ["POST", `${missing}/stop`, { ifRevision: "1", "a\r\nb": 1 }, "a%0D%0Ab"],
    ["POST", `${missing}/stop?ifRevision=1`, {}, "ifRevision"],
    ["DELETE", `${missing}?ifRevision=1`, {}, "ifRevision"],
    ["DELETE", `${missing}/variables/A`, { ifUnchangedSince: 1 }, "ifUnchangedSince"],
    ["GET", "/v1/projects?env=staging", undefined, "env"],
  ] as const) {
    const request = (headers = {}) => fetch(api.url + path, { method, headers, body: JSON.stringify(body) });
    const lenient = await request();
    assert.equal(lenient.headers.get("x-slipway-ignored"), name, path);
    assert.doesNotMatch(await lenient.text(), /does not support/, path);
    const strict = await request({ prefer: "handling=strict" });
    assert.equal(strict.status, 400, path);
    assert.ok((await strict.text()).includes(`does not support: ${name}.`), path);
  }
  const rollBack = (body: object) =>
    fetch(`${api.url}/rollback`, {
      method: "POST",
      headers: { prefer: "handling=strict" },
      body: JSON.stringify(body),
    });
  assert.equal((await rollBack({ app: "shop", env: "staging" })).status, 400);
  assert.equal((await api.world.production()).live, live);
  assert.equal((await rollBack({ app: "shop" })).status, 200);
});

it("the legacy rollback honors its environment and destination", async () => {
  await using api = await ApiHarness.open();
  await api.world.deploy();
  const live = await api.world.deploy();
  const to = await api.world.deploy({ environment: "staging" });
  for (let count = 0; count < 2; count++) await api.world.deploy({ environment: "staging" });
  assert.equal(await send(api, "POST /rollback", { environment: "staging", to }), 200);
  assert.deepEqual(
    (await api.client.projects())[0].environments.map((each) => each.live),
    [live, to],
  );
});

it("rejects a delay for the deletion of a preview, which is immediate and permanent", async () => {
  await using api = await ApiHarness.open();
  const remove = (after) => send(api, `DELETE /v1/projects/shop/environments/staging?after=${after}`);
  await api.world.deploy({ environment: "staging" });
  for (const after of ["3d", "72", "tomorrow"]) assert.equal(await remove(after), 400);
  await api.world.advance("1m");
  assert.equal(await remove("0s"), 204);
  await api.world.advance("1m");
  assert.equal(await remove("0s"), 404);
});
