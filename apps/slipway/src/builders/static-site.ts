import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { AppStartPlan } from "./language-plan.ts";
import { quoteArgument } from "./shell-quoting.ts";

/** The directory in an artifact for files that Slipway adds. */
export const ARTIFACT_SLIPWAY_DIR = ".slipway";
const SERVER = new URL("site-server.ts", import.meta.url);
/**
 * The server's path in the artifact. The extension is `.mts`, because the application's package.json could make Node treat a
 * `.ts` file as CommonJS.
 */
const SERVER_PATH = `${ARTIFACT_SLIPWAY_DIR}/site-server.mts`;
/**
 * Common output directories, in search order. The application's own directory comes last, because its HTML files might be
 * unbuilt templates.
 */
const OUTPUTS = ["dist", "build", "out", "_site", ".output/public", "public", "."];

/** Returns the directory that contains the pages, relative to the application's directory. */
export function findStaticSite(directory: string, folders: readonly string[] = OUTPUTS): string | undefined {
  return folders
    .flatMap((folder) => [folder, ...angularFolders(directory, folder)])
    .find((folder) => existsSync(join(directory, folder, "index.html")));
}

/** Angular writes its output to `dist/NAME/browser`. */
function angularFolders(directory: string, folder: string): readonly string[] {
  if (folder !== "dist" || !existsSync(join(directory, folder))) return [];
  return readdirSync(join(directory, folder), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .flatMap(({ name }) => [`${folder}/${name}/browser`, `${folder}/${name}`]);
}

/**
 * Returns the start command for a site. The server is part of the artifact, so an old deployment behaves the same after
 * Slipway is upgraded.
 */
export function staticSiteStartPlan(folder: string): AppStartPlan {
  const files = { [SERVER_PATH]: readFileSync(SERVER, "utf8") };
  return { command: `node ${SERVER_PATH} ${quoteArgument(folder)}`, files, isSite: true };
}
