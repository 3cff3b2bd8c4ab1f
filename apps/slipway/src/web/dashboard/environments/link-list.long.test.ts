import assert from "node:assert/strict";
import { test } from "node:test";

import { IN_BROWSER } from "../../../../../../packages/ui/src/testing/browser.ts";
import { ProjectSettingsOperations } from "../../../operations/project-settings.ts";
import { DashboardHarness } from "../testing/dashboard-harness.ts";

test("a preview's overview shows where its links lead", IN_BROWSER, async () => {
  await using harness = await DashboardHarness.start();
  const { world } = harness;
  await world.deploy({ name: "api", origin: "/api" });
  await world.deploy({ environment: "staging" });
  const page = await harness.open("/projects/shop/staging");
  const row = page
    .getByRole("region", { name: "Links" })
    .getByRole("listitem")
    .filter({ hasText: "API_URL" });
  await row.getByText("Reaches production").waitFor();
  await new ProjectSettingsOperations(world.core).change("shop", { links: "by-name" }, "ada");
  await world.deploy({ name: "api", origin: "/api", environment: "staging" });
  await world.deploy({ environment: "staging" });
  await row.getByText("Reaches staging").waitFor();
  assert.deepEqual(harness.complaints, []);
});
