/** Tests changes to a deployment that is modified concurrently. */

import assert from "node:assert/strict";
import { it } from "node:test";

import type { DeploymentRow } from "@holdfast/engine";

import { DeploymentPatcher } from "./deployment-updater.ts";

const row: Readonly<DeploymentRow> = {
  id: "dp_1",
  url: "http://a",
  manifest: { wires: [], sdk: "", runtime: "", services: [] },
  createdAt: 0,
  metadata: {},
  headers: {},
  revisions: {},
  overrides: {},
  live: 0,
};

it("a change that loses every race fails with deployment-contended, and proposes nothing", async () => {
  let version = 0;
  const changed = new DeploymentPatcher().change(
    () => ({ ...row, metadata: { version: String(version) } }),
    async () => {
      version += 1;
      return () => assert.fail("the row was another by then");
    },
  );
  await assert.rejects(changed, { code: "deployment-contended", details: { url: "http://a" } });
  assert.equal(version, 4);
});
