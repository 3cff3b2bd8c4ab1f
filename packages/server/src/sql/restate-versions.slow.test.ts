/** Tests the Restate protocol versions that Restate's tools read from the views. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";

import {
  ScriptedRestate,
  scriptedRestateManifest,
} from "../runtime/invoker/restate/testing/scripted-restate.ts";
import { QueryHarness } from "./testing/query-harness.ts";

test("deployments and invocations report which Restate protocol versions they use", async (t) => {
  const endpoint = await ScriptedRestate.listen();
  t.after(() => endpoint.close());
  endpoint.manifest = { ...scriptedRestateManifest, minProtocolVersion: 4, maxProtocolVersion: 5 };
  const harness = await QueryHarness.start(t, [service("ours", { go: async () => 1 })]);
  const response = await harness.post({ uri: endpoint.url }, {}, "/deployments");
  assert.equal(response.status, 201, await response.text());
  const theirs = await harness.send("/script/go");
  const ours = await harness.send("/ours/go");
  await harness.until(ours, "completed");
  await harness.until(theirs, "running");
  assert.deepEqual(
    await harness.rows(
      "SELECT min_service_protocol_version AS min, max_service_protocol_version AS max FROM sys_deployment ORDER BY min",
    ),
    [{}, { min: 4, max: 5 }],
  );
  const pinned = "SELECT pinned_service_protocol_version AS pinned FROM sys_invocation WHERE id = ?";
  assert.deepEqual(await harness.rows(pinned, [theirs]), [{ pinned: 5 }]);
  assert.deepEqual(await harness.rows(pinned, [ours]), [{}]);
  const filtered = "SELECT id FROM sys_invocation_status WHERE pinned_service_protocol_version = 5";
  assert.deepEqual(await harness.rows(filtered), [{ id: theirs }]);
});

test("an invocation can be resumed only on a deployment that supports its Restate protocol version", async (t) => {
  const older = await ScriptedRestate.listen();
  const newer = await ScriptedRestate.listen();
  t.after(() => Promise.all([older.close(), newer.close()]));
  older.manifest = { ...scriptedRestateManifest, maxProtocolVersion: 5 };
  newer.manifest = { ...scriptedRestateManifest, minProtocolVersion: 6 };
  const harness = await QueryHarness.start(t);
  const register = async (uri: string): Promise<string> => {
    const response = await harness.post({ uri }, {}, "/deployments");
    return ((await response.json()) as { id: string }).id;
  };
  await register(older.url);
  const id = await harness.send("/script/go");
  await harness.until(id, "running");
  const patch = (path: string): Promise<Response> =>
    fetch(`${harness.server.adminUrl}/v3/invocations/${id}/${path}`, { method: "PATCH" });
  assert.equal((await patch("pause")).status, 202);
  const rejected = await patch(`resume?deployment=${await register(newer.url)}`);
  assert.equal(rejected.status, 400);
  assert.match(
    await rejected.text(),
    /supports Restate protocol versions 6 to 7, but the journal requires version 5/,
  );
  assert.equal((await patch("resume?deployment=keep")).status, 200);
});
