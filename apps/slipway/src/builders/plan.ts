import { existsSync } from "node:fs";
import { join } from "node:path";

import type { TerminalError } from "@holdfast/sdk";

import { detectFailed } from "../app-files/manifest.ts";
import { type Procfile, readProcfile } from "../app-files/procfile.ts";
import { findWorkers, refuseWorkersAlone } from "../app-files/workers.ts";
import type { Worker } from "../model/workers.ts";
import { planGo } from "./go-plan.ts";
import type { LanguagePlan, Place, Start, Step } from "./language-plan.ts";
import { callsUnusedStart, planNode } from "./node-plan.ts";
import { planPython } from "./python-plan.ts";
import { findSite, siteStart } from "./site.ts";
import { localPackages } from "./workspace.ts";

export interface Plan extends Required<
  Omit<LanguagePlan, "setup" | "install" | "build" | "isServer" | "findStart">
> {
  readonly steps: readonly Step[];
  readonly workers: readonly Worker[];
  /** @throws TerminalError "build_detect_failed", listing the files that Slipway looked for. */
  readonly findStart: () => Start;
}

const LOOKED_FOR = [
  'a package.json with a "start" script or with a "build" script that generates a site',
  "a server.js or index.js",
  "an index.html",
  "a requirements.txt, pyproject.toml or manage.py",
  "a go.mod",
  "a Procfile",
  'a slipway.json with "start" or "static"',
].join("; ");

/** Hints for the error message, each shown if the given file or directory exists. */
const HINTS = [
  [".svelte-kit/output", "SvelteKit needs @sveltejs/adapter-node, or adapter-static for a site. "],
  ["Procfile.txt", "Rename Procfile.txt to Procfile. "],
  ["slipway.json.txt", "Rename slipway.json.txt to slipway.json. "],
  ["Procfile", 'The Procfile has no web process, such as "web: node server.js". '],
  [
    "Dockerfile",
    'A Dockerfile is used only if Slipway runs with --containers and slipway.json does not set "dockerfile": false. ',
  ],
] as const;

/**
 * Determines how to build and start an application. slipway.json takes precedence, then the Procfile, then language
 * detection.
 *
 * @throws TerminalError "build_detect_failed", listing the files that Slipway looked for.
 */
export function planBuild(place: Place): Plan {
  const { settings, folder } = place;
  const languages = languagesOf(place);
  const warnings = languages.flatMap((language) => language.warnings ?? []);
  const procfile = readProcfile(join(place.root, folder), (warning) => warnings.push(warning));
  const workers = findWorkers(procfile, settings.processes);
  const isKnown =
    languages.some(({ isServer, build }) => isServer || build.length > 0) ||
    (settings.build ?? "") !== "" ||
    procfile.has("web") ||
    settings.start !== undefined ||
    settings.static !== undefined ||
    findSite(join(place.root, folder)) !== undefined;
  if (!isKnown) {
    refuseWorkersAlone(workers, undefined);
    throw nothingToStart(place);
  }

  const own = (command: string | undefined, isInstall: boolean): readonly Step[] | undefined => {
    if (command === undefined) return undefined;
    return command === "" ? [] : [{ command, folder, isInstall }];
  };
  return {
    tools: languages.flatMap(({ tools = [] }) => tools),
    path: languages.flatMap(({ path = [] }) => path),
    environment: merged(languages.map(({ environment }) => environment)),
    files: merged(languages.map(({ files }) => files)),
    steps: [
      ...languages.flatMap(({ setup = [] }) => setup),
      ...(own(settings.install, true) ?? languages.flatMap(({ install }) => install)),
      ...(own(settings.build, false) ?? languages.flatMap(({ build }) => build)),
    ],
    workers,
    warnings,
    findStart: () => {
      const found = namedStart(place, procfile) ?? guessStart(place, languages, workers);
      const release = settings.release ?? procfile.get("release") ?? found.release;
      const { command, files = {}, isSite = false } = found;
      return { command, files, isSite, ...(release === undefined || release === "" ? {} : { release }) };
    },
  };
}

function merged(
  records: readonly (Readonly<Record<string, string>> | undefined)[],
): Readonly<Record<string, string>> {
  return Object.fromEntries(records.flatMap((record) => Object.entries(record ?? {})));
}

function namedStart({ settings, root, folder }: Place, procfile: Procfile): Start | undefined {
  if (settings.start !== undefined && settings.start !== "") return { command: settings.start };
  const directory = join(root, folder);
  if (settings.static !== undefined) {
    const site = findSite(directory, [settings.static]);
    if (site !== undefined) return siteStart(site);
    throw detectFailed(
      `The directory "${settings.static}" has no index.html. Check the "static" setting in slipway.json.`,
    );
  }
  const web = procfile.get("web");
  return web === undefined || callsUnusedStart(directory, web) ? undefined : { command: web };
}

function guessStart(place: Place, languages: readonly LanguagePlan[], workers: readonly Worker[]): Start {
  for (const language of languages) {
    const start = language.findStart();
    if (start === undefined) continue;
    refuseWorkersAlone(workers, start.command);
    return start;
  }
  const site = findSite(join(place.root, place.folder));
  if (site !== undefined) return siteStart(site);
  refuseWorkersAlone(workers, undefined);
  throw nothingToStart(place);
}

/**
 * Detects the languages. If one provides the server, the others are included only if they build something, such as the front
 * end of a Django application.
 */
function languagesOf(place: Place): readonly LanguagePlan[] {
  const found = [planNode(place), planGo(place), planPython(place)].filter((plan) => plan !== undefined);
  const server = found.find(({ isServer }) => isServer);
  if (server === undefined) return found;
  return [...found.filter((plan) => plan !== server && !plan.isServer && plan.build.length > 0), server];
}

function nothingToStart({ root, folder }: Place): TerminalError {
  const directory = join(root, folder);
  const applications = localPackages(directory)
    .filter(
      ({ manifest }) => manifest.scripts["start"] !== undefined || manifest.scripts["build"] !== undefined,
    )
    .map((local) => local.folder);
  if (applications.length > 0) {
    const names = applications.join(", ");
    return detectFailed(
      `This directory is a workspace root, not an application. Deploy one of its applications: ${names}.`,
    );
  }
  const hint = HINTS.find(([path]) => existsSync(join(directory, path)))?.[1] ?? "";
  return detectFailed(`No start command was detected. ${hint}Looked for: ${LOOKED_FOR}.`);
}
