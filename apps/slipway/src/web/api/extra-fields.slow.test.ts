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

it("accepts the extra fields that a client adds to its requests", async () => {
  await using api = await ApiHarness.open();
  const live = await api.world.deploy();
  await api.world.deploy();
  assert.equal(await send(api, "POST /rollback", { app: "shop", project: 42 }), 200);
  assert.equal(await send(api, `POST /v1/deployments/${live}/stop`, { app: "chatbot", env: "prod" }), 204);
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
