/** The entry point of `node --import holdfast/register`, which loads a test and its imports as `holdfast dev` loads services. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { isMainThread } from "node:worker_threads";

import { isSupportedNode, NODE_VERSION_MIN } from "./init/install-packages.ts";
import { registerModuleHooks } from "./loader/module-hooks.ts";

// Threads inherit `--import`, and the loader's probe is a thread that must run without the hooks.
if (isMainThread) await register();

async function register(): Promise<void> {
  const { node } = process.versions;
  if (!isSupportedNode(node)) {
    // This is not an error, because a test that needs no compiler still passes.
    console.warn(
      `holdfast/register requires Node ${NODE_VERSION_MIN.major}.${NODE_VERSION_MIN.minor} or later, and has no effect on Node ${node}.`,
    );
    return;
  }
  // There is no main file with `--eval` or `--test-isolation=none`.
  const [, main = ""] = process.argv;
  await registerModuleHooks(existsSync(main) ? main : fileURLToPath(import.meta.url), () => {});
}
