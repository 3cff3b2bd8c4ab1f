/**
 * Builds the hint for an imported package that Node cannot find. The name may be one of the project's own aliases, in which
 * case installing a package of that name would pull in unrelated third-party code.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";

import type { FailedImport } from "../loader/module-hooks.ts";

const PACKAGE_NAME = /^(?:@[a-z\d][\w.-]*\/)?[a-z\d][\w.-]*$/i;
/** Also matches files such as tsconfig.base.json, which other configs extend or reference. */
const CONFIG_NAME = /^[tj]sconfig(?:\..+)?\.json$/;
/**
 * Matches an entry of `paths` and its first target. A tsconfig may contain comments, so it is searched with a pattern
 * instead of being parsed as JSON.
 */
const PATH_ENTRY = /"([^"\n]+)"\s*:\s*\[\s*"([^"\n]*)"/g;

/** Returns the hint, or undefined if the import is a path. */
export function missingPackageHint({ specifier, importer }: FailedImport): string | undefined {
  if (/^(\.|file:)/.test(specifier) || isAbsolute(specifier)) return undefined;
  const name = specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
  const folders = parentFolders(importer);
  if (!PACKAGE_NAME.test(name) || findConfigs(folders).some((config) => isPathAlias(config, name))) {
    return (
      `"${specifier}" looks like an alias, but matches no file. Check "paths" and "baseUrl" in the tsconfig.json nearest to the ` +
      'importing file, or "imports" in package.json. Bundler aliases are not supported.'
    );
  }
  if (folders.some((folder) => existsSync(join(folder, "node_modules", name))))
    return `The package ${name} is installed, but does not contain this file. If it is a workspace package, build it first.`;
  const isListed = folders.some((folder) => readText(join(folder, "package.json")).includes(`"${name}":`));
  return isListed
    ? "The package is listed in package.json. Install the dependencies: npm install"
    : `Install the package: npm install ${name}`;
}

function isPathAlias(config: string, name: string): boolean {
  const text = readText(config);
  const baseUrl = /"baseUrl"\s*:\s*"([^"]*)"/.exec(text)?.[1];
  const base = resolve(dirname(config), baseUrl ?? ".");
  const isThere = (path: string): boolean =>
    ["", ".ts", ".js"].some((ending) => existsSync(resolve(base, path + ending)));
  if (baseUrl !== undefined && isThere(name)) return true;
  const paths = /"paths"\s*:\s*\{[^}]*/.exec(text)?.[0] ?? "";
  return [...paths.matchAll(PATH_ENTRY)].some(([, alias = "", target = ""]) => {
    if (alias === "*") return isThere(target.replace("*", name));
    const [start = ""] = alias.split("*");
    return `${alias}/`.startsWith(`${name}/`) || (start !== alias && name.startsWith(start));
  });
}

function findConfigs(folders: readonly string[]): readonly string[] {
  const configs = new Set(
    folders.flatMap((folder) =>
      listFolder(folder)
        .filter((name) => CONFIG_NAME.test(name))
        .map((name) => join(folder, name)),
    ),
  );
  // The loop also visits the configs that it adds.
  for (const config of configs) {
    const extended = /"extends"\s*:\s*(\[[^\]]*|"[^"]*")/.exec(readText(config))?.[1] ?? "";
    for (const [, path = ""] of extended.matchAll(/"(\.[^"]*?)(?:\.json)?"/g))
      configs.add(resolve(dirname(config), `${path}.json`));
  }
  return [...configs];
}

function parentFolders(path: string): readonly string[] {
  const folder = dirname(path);
  return folder === path ? [] : [folder, ...parentFolders(folder)];
}

function listFolder(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return []; // A parent directory of the project may belong to another user.
  }
}

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return ""; // Most directories have no such file.
  }
}
