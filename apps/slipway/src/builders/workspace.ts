/** Supports npm, pnpm, Yarn and Bun workspaces, in which several packages in one tree are installed together. */

import { globSync } from "node:fs";
import { dirname, join, matchesGlob, relative } from "node:path";

import { type AppPackageJson, readAppPackageJson } from "../app-files/package-json.ts";
import { readAppTextFile } from "../app-files/text-files.ts";

const PNPM_FILE = "pnpm-workspace.yaml";

/**
 * Returns the root of the workspace that contains the directory, or the directory itself if there is no workspace. The
 * search ends at `top`.
 */
export function findAppWorkspaceRoot(folder: string, top?: string): string {
  for (
    let above = dirname(folder), last = folder;
    above !== last && last !== top;
    last = above, above = dirname(above)
  ) {
    if (isMember(relative(above, folder).replaceAll("\\", "/"), workspaceGlobs(above))) return above;
  }
  return folder;
}

/** Returns the glob patterns of a workspace's package directories. A pattern that starts with "!" excludes directories. */
function workspaceGlobs(root: string): readonly string[] {
  const pnpm = readAppTextFile(join(root, PNPM_FILE));
  if (pnpm !== undefined) return pnpmPatterns(pnpm);
  try {
    return readAppPackageJson(root)?.workspaces ?? [];
  } catch {
    return []; // An invalid file in a parent directory must not affect the application.
  }
}

/** Parses the `packages` list of a pnpm-workspace.yaml, in flow or block style. */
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

export interface WorkspacePackage {
  /** The package's directory, relative to the workspace root. */
  readonly folder: string;
  readonly manifest: AppPackageJson;
}

/**
 * Returns the workspace packages that the package in `folder` depends on, directly or transitively. The result is in build
 * order (dependencies first) and excludes the package itself.
 */
export function workspaceDependencies(root: string, folder: string): readonly WorkspacePackage[] {
  const byName = new Map<string, WorkspacePackage>();
  for (const local of workspacePackages(root)) {
    if (local.manifest.name !== undefined) byName.set(local.manifest.name, local);
  }
  const needed = new Set<WorkspacePackage>();
  const seen = new Set<string>();
  const visit = (manifest: AppPackageJson | undefined): void => {
    for (const name of manifest?.dependencies ?? []) {
      const local = byName.get(name);
      if (local === undefined || seen.has(name)) continue;
      seen.add(name); // Mark it as seen first, because dependencies may be circular.
      visit(local.manifest);
      needed.add(local);
    }
  };
  visit(readAppPackageJson(join(root, folder)));
  return [...needed].filter((local) => local.folder !== folder);
}

export function workspacePackages(root: string): readonly WorkspacePackage[] {
  const patterns = workspaceGlobs(root);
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
      const manifest = readAppPackageJson(join(root, folder));
      return manifest === undefined ? [] : [{ folder, manifest }];
    });
}
