// Preloaded before the quick tests, so that worker threads start from the bundles that the runner has built.

import { syncBuiltinESMExports } from "node:module";
import { pathToFileURL } from "node:url";
import threads from "node:worker_threads";

import { WORKER_BUNDLES } from "./worker-bundles.ts";

const bundles = new Map([...WORKER_BUNDLES].map(([source, bundle]) => [pathToFileURL(source).href, bundle]));

threads.Worker = new Proxy(threads.Worker, {
  construct: (Worker, [program, options]: ConstructorParameters<typeof threads.Worker>) =>
    new Worker(bundles.get(String(program)) ?? program, options),
});
syncBuiltinESMExports();
