/** Workspaces of npm, pnpm and yarn: several packages in one tree, which are installed together. */

import { globSync } from "node:fs";
import { dirname, join, matchesGlob, relative } from "node:path";

import { type Manifest, readManifest } from "../app-files/manifest.ts";
import { readText } from "../app-files/text-files.ts";

const PNPM_FILE = "pnpm-workspace.yaml";

/** The root of the workspace that the folder belongs to, or the folder itself if there is none. */
export function workspaceRoot(folder: string): string {
  for (let above = dirname(folder), last = folder; above !== last; last = above, above = dirname(above)) {
    if (isMember(relative(above, folder).replaceAll("\\", "/"), patternsOf(above))) return above;
  }
  return folder;
}

/** Patterns of the folders that a root's packages are in. A pattern with "!" takes folders out again. */
function patternsOf(root: string): readonly string[] {
  const pnpm = readText(join(root, PNPM_FILE));
  if (pnpm !== undefined) return pnpmPatterns(pnpm);
  try {
    return readManifest(root)?.workspaces ?? [];
  } catch {
    return []; // A broken file above the application is none of its business.
  }
}

/** The list `packages` of a pnpm-workspace.yaml, in either of YAML's spellings. */
function pnpmPatterns(yaml: string): readonly string[] {
  const [, inline, block] =
    /^packages:[ \t]*(?:\[([^\]]*)\]|(?:#.*)?\r?\n((?:[ \t]*(?:-.*|#.*)?\r?\n?)*))/m.exec(yaml) ?? [];
  const items = inline?.split(",") ?? block?.split("\n").filter((line) => /^\s*-/.test(line)) ?? [];
  return items
    .map((item) => item.replace(/^\s*-/, "").replace(/\s#.*$/, ""))
    .map((item) => item.trim().replaceAll(/^["']|["']$/g, ""))
    .filter((item) => item !== "");
}

function isMember(path: string, patterns: readonly string[]): boolean {
  const matches = (pattern: string): boolean =>
    matchesGlob(path, pattern.replace(/^!/, "").replace(/^\.\//, "").replace(/\/$/, ""));
  const [out, into] = [
    patterns.filter((one) => one.startsWith("!")),
    patterns.filter((one) => !one.startsWith("!")),
  ];
  return into.some(matches) && !out.some(matches);
}

/** A package of the workspace. */
export interface LocalPackage {
  /** Relative to the root. */
  readonly folder: string;
  readonly manifest: Manifest;
}

/**
 * The workspace's packages that one of its packages needs, directly or not, without itself. Each comes after those that it needs
 * itself, so they can be built in this order.
 */
export function neededPackages(root: string, folder: string): readonly LocalPackage[] {
  const byName = new Map<string, LocalPackage>();
  for (const local of localPackages(root)) {
    if (local.manifest.name !== undefined) byName.set(local.manifest.name, local);
  }
  const needed = new Set<LocalPackage>();
  const seen = new Set<string>();
  const visit = (manifest: Manifest | undefined): void => {
    for (const name of manifest?.dependencies ?? []) {
      const local = byName.get(name);
      if (local === undefined || seen.has(name)) continue;
      seen.add(name); // First, because packages may need each other.
      visit(local.manifest);
      needed.add(local);
    }
  };
  visit(readManifest(join(root, folder)));
  return [...needed].filter((local) => local.folder !== folder);
}

/** All packages of the workspace with this root. */
export function localPackages(root: string): readonly LocalPackage[] {
  const patterns = patternsOf(root);
  const manifests = patterns
    .filter((pattern) => !pattern.startsWith("!"))
    .flatMap((pattern) =>
      globSync(`${pattern.replace(/\/$/, "")}/package.json`, {
        cwd: root,
        exclude: (path) => /(^|[\\/])node_modules$/.test(path),
      }),
    );
  return [...new Set(manifests.map((path) => dirname(path).replaceAll("\\", "/")))]
    .filter((folder) => isMember(folder, patterns))
    .flatMap((folder) => {
      const manifest = readManifest(join(root, folder));
      return manifest === undefined ? [] : [{ folder, manifest }];
    });
}
