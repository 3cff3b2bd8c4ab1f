/** Static sites: where their pages are, and what serves them. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Start } from "./language-plan.ts";

/** Folder of an artifact for what Slipway adds to it. */
export const OWN_FOLDER = ".slipway";
const SERVER = new URL("site-server.ts", import.meta.url);
/** Not a `.ts`: that would be CommonJS or not, as the application's package.json says. */
const SERVER_PATH = `${OWN_FOLDER}/site-server.mts`;
/** Where tools put the pages that they make, in this order. The application's own folder is last: it may have the templates. */
const OUTPUTS = ["dist", "build", "out", "_site", ".output/public", "public", "."];

/** The folder with the pages, relative to the application's. */
export function findSite(directory: string, folders: readonly string[] = OUTPUTS): string | undefined {
  return folders
    .flatMap((folder) => [folder, ...angularFolders(directory, folder)])
    .find((folder) => existsSync(join(directory, folder, "index.html")));
}

/** Angular makes `dist/NAME/browser`. */
function angularFolders(directory: string, folder: string): readonly string[] {
  if (folder !== "dist" || !existsSync(join(directory, folder))) return [];
  return readdirSync(join(directory, folder), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .flatMap(({ name }) => [`${folder}/${name}/browser`, `${folder}/${name}`]);
}

/** The server of sites is part of the artifact: so an old version runs as it did, whatever Slipway's version is. */
export function siteStart(folder: string): Start {
  const files = { [SERVER_PATH]: readFileSync(SERVER, "utf8") };
  return { command: `node ${SERVER_PATH} ${quote(folder)}`, files, isSite: true };
}

/** A text as one word of a shell's command line. */
export function quote(text: string): string {
  return /^[\w./@%+=:,-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
