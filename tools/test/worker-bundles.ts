// The quick tests start over a thousand worker threads, which would spend most of their time loading modules. Like the published
// package, they use one bundle per worker program. Long tests and child processes do not use these bundles.

import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import { ROOT } from "../source-files.ts";

/** The path of each worker program's bundle, by the path of its source. */
export const WORKER_BUNDLES: ReadonlyMap<string, string> = new Map(
  [
    "packages/server/src/base/bodies/body-worker.ts",
    "packages/storage/src/log/log-worker.ts",
    "packages/storage/src/store/search-worker.ts",
    "packages/storage/src/store/store-worker.ts",
  ].map((path) => [
    join(ROOT, path),
    join(ROOT, "node_modules/.cache/test-workers", `${basename(path, ".ts")}.cjs`),
  ]),
);

/** Bundles the current sources. Each file is replaced atomically, because another test run may be reading it. */
export async function buildWorkerBundles(): Promise<void> {
  const { build } = await import("esbuild");
  for (const [source, bundle] of WORKER_BUNDLES) {
    const { outputFiles } = await build({
      entryPoints: [source],
      bundle: true,
      platform: "node",
      banner: { js: '"use strict";' },
      write: false,
    });
    mkdirSync(dirname(bundle), { recursive: true });
    writeFileSync(`${bundle}.${process.pid}`, outputFiles.map(({ text }) => text).join(""));
    renameSync(`${bundle}.${process.pid}`, bundle);
  }
}
