/**
 * Values that depend on how Slipway is installed: as TypeScript in a clone, or as JavaScript from its tarball
 * (`tools/package/slipway`).
 */

import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const IS_CLONE = import.meta.filename.endsWith(".ts");
const PACKAGE = join(import.meta.dirname, "../..");

export function slipwayVersion(): string {
  const manifest = join(PACKAGE, IS_CLONE ? "../../package.json" : "package.json");
  return (JSON.parse(readFileSync(manifest, "utf8")) as { version: string }).version;
}

export const SAMPLE_APP_DIR: string = join(PACKAGE, "sample-app");

/** In a clone, `npm ci` builds this file (tools/package/library.mjs). */
export const DASHBOARD_BUNDLE_FILE: string = join(
  PACKAGE,
  IS_CLONE ? "../../dist/slipway/page.json" : "dashboard.json",
);

/**
 * The directory inside the clone where early versions stored their data. It is still used if it exists. New data is stored
 * elsewhere, because applications under the clone would resolve modules from the clone's `node_modules`.
 */
const DATA_IN_CLONE = join(PACKAGE, "../../.slipway");
export const DEFAULT_DATA_DIR: string =
  IS_CLONE && existsSync(DATA_IN_CLONE) ? DATA_IN_CLONE : join(homedir(), ".slipway");

/**
 * Returns the command that starts Slipway in the user's shell, such as "npx slipway". Every launcher except `npm start` sets
 * SLIPWAY_CALLED_AS.
 */
export function slipwayCommandName(environment: Readonly<Record<string, string | undefined>>): string {
  return environment["SLIPWAY_CALLED_AS"] ?? (IS_CLONE ? "npm start --" : "slipway");
}
