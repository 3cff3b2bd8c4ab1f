import assert from "node:assert/strict";
import { test } from "node:test";

import { HttpServer } from "../base/http/http-server.ts";
import { createTestEngine } from "../hosts/embedded/test-engine.ts";
import { listenOptions } from "../ingress/testing/ingress-harness.ts";
import { createAdminApi } from "./admin-api.ts";
import { adminSettings } from "./testing/admin-harness.ts";

test("a request that finds the store closed is reported as an internal error, except during shutdown", async (t) => {
  const holdfast = await createTestEngine({ services: [] });
  t.after(() => holdfast.close());
  const [closing, defects] = [new AbortController(), []];
  const admin = createAdminApi(holdfast.engine, { ...adminSettings, closing: closing.signal }, (error) =>
    defects.push(error.message),
  );
  const server = await HttpServer.listen({ ...listenOptions(admin), source: "admin" });
  t.after(() => server.close());
  t.mock.method(holdfast.engine.store, "searchInvocations", () => Promise.reject(new Error("closed")));
  const list = () => fetch(`${server.url}/invocations`).then((response) => response.text());
  await list();
  assert.deepEqual(defects, ["closed"]);
  closing.abort();
  await list();
  assert.deepEqual(defects, ["closed"]);
});
