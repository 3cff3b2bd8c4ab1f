import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { installTools } from "./tool-installer.ts";

it("downloads Bun only if the machine has none, even if the application names a version", async (t) => {
  const [path, directory] = [temporaryDirectory(t), temporaryDirectory(t)];
  const commands: string[] = [];
  const run = async (command: string): Promise<void> => void commands.push(command);
  const options = { directory, workDirectory: directory, run };
  assert.equal((await installTools(["bun@1.2.20"], path, options)).length, 1);
  writeFileSync(join(path, "bun"), "", { mode: 0o755 });
  assert.deepEqual(await installTools(["bun@1", "bun@1.2.20", "bun@1.0.0"], path, options), []);
  assert.match(commands.join("\n"), /^npm install .*bun@1\.2\.20\S?$/);
});
