import assert from "node:assert/strict";
import { test } from "node:test";

import { shop, startReleaseSeries } from "./testing/release-series.ts";

test("a release at a superseded address stays on standby unless it is registered with --activate", async (t) => {
  const { op, admin, deploy } = await startReleaseSeries(t);
  const second = await deploy(shop());
  const register = ["deployments", "register", op.first.url, "--release", "v3"];
  const { code, stdout, stderr } = await op.run(...register);
  assert.equal(code, 0);
  assert.match(stdout + stderr, /\(on standby\)[^]*--activate/);
  await op.text(...register, "--activate", "--dry-run");
  assert.equal((await admin.services.get("shop")).deployment, second.id);
  assert.doesNotMatch(await op.text(...register, "--activate"), /standby/);
  assert.equal((await admin.services.get("shop")).deployment, op.first.id);
});

test("a release and a rollback warn if they make a service public", async (t) => {
  const { op, deploy, rollBack } = await startReleaseSeries(t);
  const request = {
    method: "PATCH",
    headers: { "content-type": "application/json" },
    body: '{"public":false}',
  };
  const hide = () => fetch(`${op.harness.server.adminUrl}/services/shop`, request);
  await hide();
  assert.match(String((await deploy(shop())).changes[0].warnings), /shop becomes public/);
  assert.deepEqual((await deploy(shop())).changes[0].warnings, []);
  await hide();
  assert.match(String((await rollBack(op.first.id)).warnings), /shop becomes public/);
});
