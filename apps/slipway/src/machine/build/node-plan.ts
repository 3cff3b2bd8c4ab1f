import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { installerOf } from "./installer.ts";
import type { LanguagePlan, Place, Start, Step } from "./language-plan.ts";
import { type Manifest, readManifest } from "./manifest.ts";
import { findSite, quote } from "./site.ts";
import { neededPackages } from "./workspace.ts";

/** Files to start if there is no start script, in this order. */
const ENTRIES = ["server.js", "server.mjs", "server.ts", "index.js", "index.mjs", "index.ts"];
/** Servers that frameworks build, each with a file that tells it from others of its name. */
const BUILT_SERVERS = [
  [".output/server/index.mjs", ".output/nitro.json"],
  ["build/index.js", "build/handler.js"],
  ["dist/server/entry.mjs", "dist/client"],
  ["dist/main.js", "nest-cli.json"],
] as const;
/** Start scripts that begin a server for development, which no visitor should meet. The site is built instead. */
const DEVELOPMENT_SERVER =
  /^(react-scripts start|ng serve|vite( dev| serve)?|vue-cli-service serve|gatsby develop|parcel|webpack serve|webpack-dev-server|astro dev|next dev|nuxt dev|nest start|docusaurus start|eleventy --serve)\b(?!.*[;&|])/;
/** It takes PORT from its environment, but not HOST: and would be open to the whole network. */
const NEXT = 'next start --hostname "${HOST:-127.0.0.1}"';
/** The npm scripts of a build, as `npm run build` would run them. */
const BUILD = "build";

/** Undefined if nothing in the folder is for Node. */
export function planNode(place: Place): LanguagePlan | undefined {
  const { root, folder } = place;
  const directory = join(root, folder);
  const manifest = readManifest(directory);
  const findStart = (): Start | undefined => startOf(directory, manifest);
  if (manifest === undefined) {
    if (entryOf(directory, undefined) === undefined) return undefined;
    // Without one, the package.json of a folder above would decide whether a `.js` is CommonJS.
    const files = { "package.json": '{ "private": true }\n' };
    return { install: [], build: [], files, isServer: true, findStart };
  }
  const rootManifest = folder === "" ? manifest : readManifest(root);
  const installer = installerOf(root, rootManifest);
  const needed = folder === "" ? [] : neededPackages(root, folder);
  const hasDependencies =
    manifest.dependencies.length > 0 ||
    (rootManifest?.dependencies.length ?? 0) > 0 ||
    (rootManifest?.workspaces.length ?? 0) > 0;
  const builds: Step[] = [...needed, { folder, manifest }]
    .filter((local) => local.manifest.scripts[BUILD] !== undefined)
    .map((local) => ({ command: installer.run(BUILD), folder: local.folder }));
  const start = startScript(manifest);
  return {
    tools: installer.tool === undefined ? [] : [installer.tool],
    install: hasDependencies ? [{ command: installer.install, folder: "", isInstall: true }] : [],
    build: builds,
    environment: start === undefined ? {} : scriptVariables(manifest, start),
    isServer: start !== undefined || entryOf(directory, manifest) !== undefined,
    findStart,
  };
}

function startScript({ scripts }: Manifest): string | undefined {
  const { start } = scripts;
  return start === undefined || DEVELOPMENT_SERVER.test(start) ? undefined : start;
}

function startOf(directory: string, manifest: Manifest | undefined): Start | undefined {
  const script = manifest === undefined ? undefined : startScript(manifest);
  if (script !== undefined) {
    if (/^next start\b/.test(script) && isExported(directory)) return undefined;
    const before = manifest?.scripts["prestart"];
    const command = script === "next start" ? NEXT : script;
    return { command: before === undefined ? command : `(${before}) || exit; ${command}` };
  }
  for (const [server, mark] of BUILT_SERVERS) {
    if (existsSync(join(directory, server)) && existsSync(join(directory, mark)))
      return { command: `node ${server}` };
  }
  if (existsSync(join(directory, ".next", "BUILD_ID")) && !isExported(directory)) return { command: NEXT };
  const entry = entryOf(directory, manifest);
  return entry === undefined ? undefined : { command: `node ${quote(entry)}` };
}

/** Next.js can export a site, which `next start` then refuses to serve. */
function isExported(directory: string): boolean {
  return (
    existsSync(join(directory, ".next", "export-detail.json")) && findSite(directory, ["out"]) !== undefined
  );
}

/** Beside pages, a script may also be meant for them. Then only one that listens is a server. */
function entryOf(directory: string, manifest: Manifest | undefined): string | undefined {
  const names = manifest?.main === undefined ? ENTRIES : [manifest.main, ...ENTRIES];
  const hasPages = findSite(directory) !== undefined;
  return names.find((name) => {
    const path = join(directory, name);
    if (!/\.[cm]?[jt]s$/.test(name) || !existsSync(path)) return false;
    return !hasPages || /\blisten\s*\(|\bcreateServer\s*\(/.test(readFileSync(path, "utf8"));
  });
}

/** What `npm start` tells a program about its package. */
function scriptVariables(manifest: Manifest, start: string): Readonly<Record<string, string>> {
  const { name, version, config, engines } = manifest;
  return {
    npm_lifecycle_event: "start",
    npm_lifecycle_script: start,
    ...(name === undefined ? {} : { npm_package_name: name }),
    ...(version === undefined ? {} : { npm_package_version: version }),
    ...Object.fromEntries(Object.entries(config).map(([key, value]) => [`npm_package_config_${key}`, value])),
    ...Object.fromEntries(
      Object.entries(engines).map(([key, value]) => [`npm_package_engines_${key}`, value]),
    ),
  };
}
