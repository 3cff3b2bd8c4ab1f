import assert from "node:assert/strict";
import { test } from "node:test";

import { startEngine } from "../../ingress/testing/ingress-harness.ts";
import { createAdminApi } from "../admin-api.ts";
import { adminSettings } from "../testing/admin-harness.ts";
import { inProcessAdminFetch } from "./in-process-fetch.ts";

test("an in-process request is checked and handled like any other request", async () => {
  const handler = createAdminApi(await startEngine(), {
    ...adminSettings,
    hosts: ["admin.example"],
    token: "t",
  });
  const fetch = inProcessAdminFetch(handler, "admin.example");
  const url = "https://unreachable.invalid:1/services?x=1";
  const headers = { authorization: "Bearer t", "content-type": "application/json" };
  assert.equal((await fetch(url)).status, 401);
  const rejected = await fetch(url, { headers });
  assert.equal(rejected.status, 400);
  assert.match(await rejected.text(), /unknown query parameter \\"x\\"/);
  const counted = await fetch("http://localhost/query", { method: "POST", headers, body: '{"query": 7}' });
  assert.match(await counted.text(), /query/);
  const { items } = (await (await fetch("http://localhost/services", { headers })).json()) as { items: [] };
  assert.ok(items.length > 0);
});
