import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { sendFolder } from "./send-folder.ts";
import { CommandRig } from "./testing/command-rig.ts";

it("says what it leaves out of a folder, which the other machine cannot know", async () => {
  await using rig = await CommandRig.open();
  for (const name of [".gitignore", ".env"]) writeFileSync(rig.folder.file(`shop/${name}`), ".env");
  const notices: string[] = [];
  const deploy = () => Promise.resolve();
  await sendFolder(rig.folder.file("shop"), rig.api.client, deploy, (notice) => notices.push(notice));
  assert.match(notices.join(), /^\.env is not uploaded/);
});
