import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { openHarness } from "./testing/region-harness.ts";

for (const [leftover, description] of [
  ["app.0a1b2c3d", "a partly unpacked artifact"],
  ["fra.0", "the directory of an instance that never started"],
]) {
  it(`a deployment is unpacked again after a crash that left ${description}`, async (t) => {
    const { root, region, specOf } = await openHarness(t);
    const spec = { ...(await specOf("v1", "// complete")), files: "production" };
    const folder = join(root, "apps", "v1");
    mkdirSync(join(folder, leftover), { recursive: true });
    writeFileSync(join(folder, "not-yet-live"), "");

    // The workflow resumes before the region receives its first desired state.
    const prepared = region.prepare(spec);
    region.apply({ generation: 1, instances: [] });
    await prepared;
    await region.whenStopped("v1");

    assert.equal(readFileSync(join(folder, "app", "server.cjs"), "utf8"), "// complete");
    assert.deepEqual(readdirSync(folder).toSorted(), ["app", "contents.json", "not-yet-live"]);
  });
}
