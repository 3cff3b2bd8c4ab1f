import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { CommandHarness } from "./testing/command-harness.ts";
import { uploadSource } from "./upload-source.ts";

it("reports omitted files locally, because the remote Slipway cannot know about them", async () => {
  await using harness = await CommandHarness.open();
  for (const name of [".gitignore", ".env"]) writeFileSync(harness.folder.file(`shop/${name}`), ".env");
  const notices: string[] = [];
  const deploy = () => Promise.resolve();
  await uploadSource(harness.folder.file("shop"), harness.api.client, deploy, (notice) =>
    notices.push(notice),
  );
  assert.match(notices.join(), /^\.env is not uploaded/);
});
