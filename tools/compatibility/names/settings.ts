// Lists the keys of the configuration files, and the environment variables.

import { readBinding, readKeys } from "./product-modules.ts";
import { searchSources } from "./source-search.ts";

const HOLDFAST_SETTINGS = "packages/server/src/hosts/standalone/settings.ts";
const SLIPWAY = "apps/slipway/src";

export async function settings(): Promise<string[]> {
  const holdfast = await readKeys(HOLDFAST_SETTINGS, "settings");
  const variableOf = await readBinding<(key: string) => string>(HOLDFAST_SETTINGS, "environmentName");
  const slipway = await readBinding<Record<string, { variable: string }>>(
    `${SLIPWAY}/platform/config.ts`,
    "SLIPWAY_SETTINGS",
  );
  const keysByPrefix = {
    "holdfast ": holdfast,
    "slipway ": Object.keys(slipway),
    "slipway builds.": await readKeys(`${SLIPWAY}/build-jobs/job-settings.ts`, "RULES"),
    "slipway kubernetes.*.": await readBinding<string[]>(
      `${SLIPWAY}/runtimes/kubernetes/cluster-settings.ts`,
      "KEYS",
    ),
    "slipway.json ": await readKeys(`${SLIPWAY}/model/app-settings.ts`, "ALL_SETTINGS"),
    "slipway.json canary.": await readKeys(`${SLIPWAY}/model/canary-settings.ts`, "LIMITS"),
  };
  return [
    ...Object.entries(keysByPrefix).flatMap(([prefix, keys]) => keys.map((key) => prefix + key)),
    ...holdfast.map(variableOf),
    ...Object.values(slipway).map(({ variable }) => variable),
    ...otherVariables(),
  ];
}

/** Returns the variables that the code reads directly, such as HOLDFAST_ADMIN_URL. Undocumented variables are internal. */
function otherVariables(): string[] {
  const documented = new Set(searchSources(/^docs\/(?!internals\/).*\.md$/, /\b((?:HOLDFAST|SLIPWAY)_\w+)/g));
  const used = searchSources(/^(packages|apps)\/[\w-]+\/src\/.*\.ts$/, /"((?:HOLDFAST|SLIPWAY)_\w*[A-Z])"/g);
  return used.filter((name) => documented.has(name));
}
