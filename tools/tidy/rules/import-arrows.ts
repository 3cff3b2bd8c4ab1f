// Checks which parts of the repository may import which others. npm hoists all workspaces into one folder, so an undeclared
// import compiles and runs. Only this rule finds it.

import { posix } from "node:path";

import { INSTALLED_NAMES } from "../../package/entry-points.mjs";
import { isHarness } from "../../source-files.ts";
import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type ImportedModule, type SourceFile } from "../source-file.ts";

/** What a workspace's sources may import, by folder. Apps have a stricter rule: see `judgeApp`. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  "packages/protocol": [],
  "packages/engine": ["protocol"],
  "packages/storage": ["engine"],
  "packages/log-postgres": ["storage", "protocol"],
  "packages/log-nats": ["storage"],
  "packages/server": ["log-postgres", "log-nats", "storage", "engine", "protocol"],
  "packages/sdk": ["protocol"],
  "packages/client": ["protocol"],
  "packages/ui": ["protocol"],
  "packages/cli": ["server", "client", "sdk", "ui", "protocol"],
  "packages/console": ["client", "ui", "protocol"],
  "packages/simulator": ["server", "storage", "sdk", "engine", "protocol", "client", "testkit"],
  "packages/testkit": [],
  examples: ["sdk", "client", "server"],
  bench: ["server", "sdk", "testkit"],
  "fault-tests": ["server", "sdk", "client", "protocol", "testkit"],
  fuzz: ["server", "sdk", "engine", "protocol", "testkit"],
  interop: ["server", "sdk", "engine", "protocol", "testkit"],
  tools: [],
};

/** What all tests may import. */
const FOR_TESTS = "testkit";

/** What tests may import beyond that: both ends of a conversation, to hold them against each other. */
const TEST_ARROWS: Readonly<Record<string, readonly string[]>> = {
  "packages/storage": ["server", "sdk"],
  "packages/server": ["sdk"],
  "packages/sdk": ["server", "client"],
  "packages/client": ["server", "sdk"],
  "packages/console": ["sdk", "server"],
  tools: ["sdk"],
};

/** Files of no workspace that some may import by their path. */
const SHARED_FILES: Readonly<Record<string, readonly string[]>> = {
  "packages/cli/bin/current-build.mjs": ["tools"],
};

/** Folders of an app that only a clone of the repository contains. */
const NOT_SHIPPED = /^apps\/[\w-]+\/(demos|test-servers)\//;

/** What an app may import in addition to the published entry points. */
const SHARED_UI = ["@holdfast/ui", "@holdfast/ui/text"];
/** What an app's tests and demos may import in addition. */
const APP_TEST_TOOLS = /^@holdfast\/testkit(\/|$)|^@holdfast\/simulator\/random$/;
/** The only files of another workspace that an app's tests may import by path. */
const UI_TEST_TOOLS = "packages/ui/src/testing/";

const SCOPE = "@holdfast/";
/** Packages that must run anywhere and stay explainable: they depend on nothing from outside. */
const WITHOUT_DEPENDENCIES = new Set(["packages/protocol", "packages/engine"]);

export const importArrows: Rule = {
  name: "import-arrows",
  applies: (file) => file.syntax !== undefined && file.workspace !== "",
  check: (files) =>
    files.flatMap((file) =>
      (file.syntax?.imports ?? []).flatMap((imported) => {
        const message = judge(file, imported);
        return message === undefined ? [] : [findingAt(file, imported.offset, message)];
      }),
    ),
};

function judge(file: SourceFile, { specifier }: ImportedModule): string | undefined {
  if (specifier.startsWith(".")) return judgeRelative(file, specifier);
  if (specifier.startsWith(SCOPE) && isApp(file)) return judgeApp(file, specifier);
  if (specifier.startsWith(SCOPE)) return judgeWorkspace(file, specifier.slice(SCOPE.length));
  if (WITHOUT_DEPENDENCIES.has(file.workspace) && !file.isTest) {
    return `${file.workspace} imports nothing from outside the repository, and "${specifier}" is outside`;
  }
  return undefined;
}

function judgeRelative(file: SourceFile, specifier: string): string | undefined {
  const target = posix.join(posix.dirname(file.path), specifier);
  const isProduct = !file.isTest && file.path.startsWith(`${file.workspace}/src/`);
  if (isProduct && NOT_SHIPPED.test(target))
    return `"${specifier}" is not part of the product: only tests and demos may import it`;
  if (target.startsWith(`${file.workspace}/`)) return undefined;
  if (SHARED_FILES[target]?.includes(file.workspace) === true) return undefined;
  if (isApp(file) && file.isTest && target.startsWith(UI_TEST_TOOLS)) return undefined;
  // What is in a folder testing/, and a suite for several implementations, has no package name, since packages do not export it.
  const [, owner] =
    /^packages\/([\w-]+)\/src\/(?:.+\/)?(?:testing\/|[\w-]+\.contract\.ts$)/.exec(target) ?? [];
  if (owner !== undefined && !isApp(file) && (file.isTest || isHarness(file.path)))
    return judgeWorkspace(file, owner);
  return `"${specifier}" leaves ${file.workspace}: import the other workspace by its package name`;
}

function isApp({ workspace }: SourceFile): boolean {
  return workspace.startsWith("apps/");
}

/** An app is a user of Holdfast, so it has only what the published package has. Subpaths such as `/internals` are not published. */
function judgeApp(file: SourceFile, specifier: string): string | undefined {
  const allowed = [...INSTALLED_NAMES.keys(), ...SHARED_UI];
  const isForTests = file.isTest || NOT_SHIPPED.test(file.path);
  if (allowed.includes(specifier) || (isForTests && APP_TEST_TOOLS.test(specifier))) return undefined;
  return `"${specifier}" is not published. An app may import ${allowed.join(", ")}: add a public API, or write the code in the app`;
}

function judgeWorkspace(file: SourceFile, target: string): string | undefined {
  const name = target.split("/")[0] ?? "";
  const from = file.workspace;
  const allowed = ARROWS[from];
  if (allowed === undefined)
    return `${from} has no row in the table of tools/tidy/rules/import-arrows.ts: add one`;

  // A package may use its own public entry from its tests, as its users do.
  const own = file.isTest && file.workspace === `packages/${name}`;
  const forTests = file.isTest ? [FOR_TESTS, ...(TEST_ARROWS[from] ?? [])] : [];
  if (own || allowed.includes(name) || forTests.includes(name)) return undefined;
  const list = allowed.length === 0 ? "no other workspace" : allowed.join(", ");
  return `${from} may import ${list}; "${SCOPE}${target}" points the wrong way`;
}

export const declaredImports: Rule = {
  name: "declared-imports",
  applies: (file) =>
    file.path.endsWith("package.json") || (file.syntax !== undefined && file.workspace !== ""),
  check: (files) => {
    const manifests = readManifests(files);
    const atRoot = manifests.get("") ?? new Set<string>();
    return files.flatMap((file) => undeclared(file, nearestManifest(file, manifests), atRoot));
  },
};

function undeclared(file: SourceFile, own: ReadonlySet<string>, atRoot: ReadonlySet<string>): Finding[] {
  const findings: Finding[] = [];
  const borrows = file.isTest || file.workspace === "tools";
  for (const { specifier, offset } of file.syntax?.imports ?? []) {
    if (/^(\.|#|node:)/.test(specifier)) continue;
    const name = specifier
      .split("/")
      .slice(0, specifier.startsWith("@") ? 2 : 1)
      .join("/");
    // Test-only arrows between workspaces stay undeclared: npm would have to order packages in a circle.
    const forTest = borrows && (atRoot.has(name) || name.startsWith(SCOPE));
    if (own.has(name) || forTest) continue;
    findings.push(findingAt(file, offset, `declare "${name}" in ${file.workspace}/package.json`));
  }
  return findings;
}

/** A folder of a workspace may have a package.json of its own, as bench/peers has: it counts for what lies below it. */
function nearestManifest(
  file: SourceFile,
  manifests: ReadonlyMap<string, ReadonlySet<string>>,
): ReadonlySet<string> {
  for (let folder = posix.dirname(file.path); folder.includes("/"); folder = posix.dirname(folder)) {
    const names = manifests.get(folder);
    if (names !== undefined) return names;
  }
  return manifests.get(file.workspace) ?? new Set();
}

/** The names each package.json declares, by its folder; the root's is under "". */
function readManifests(files: readonly SourceFile[]): Map<string, ReadonlySet<string>> {
  const manifests = new Map<string, ReadonlySet<string>>();
  for (const file of files) {
    if (!/(^|\/)package\.json$/.test(file.path)) continue;
    const manifest = JSON.parse(file.text) as Partial<Record<string, unknown>>;
    const names = ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"].flatMap(
      (key) => Object.keys(manifest[key] ?? {}),
    );
    manifests.set(posix.dirname(file.path).replace(/^\.$/, ""), new Set(names));
  }
  return manifests;
}
