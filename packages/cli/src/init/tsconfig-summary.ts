/** Reads the tsconfig settings that decide whether a new file compiles. */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, sep } from "node:path";

import type TypeScript from "typescript";

import { loadTypeScript } from "../loader/typescript.ts";

export type TsconfigSummary = {
  /** The project-relative directory for new sources. A file elsewhere could violate `rootDir` or move the build output. */
  readonly sourceDirectory: string;
  readonly allowsTsImports: boolean;
  /** True if an ES module must import other files with their extension. */
  readonly followsNode: boolean;
  /** True if a .ts file can import Holdfast in a package without `"type": "module"`. */
  readonly importsFromCommonJs: boolean;
  readonly checksLibraries: boolean;
  readonly checksJavaScript: boolean;
  /** True if the build writes JavaScript sources to its output directory. */
  readonly emitsJavaScript: boolean;
  readonly types: readonly string[] | undefined;
};

/** Follows `extends` and `references`. Errors in a tsconfig are left to the project's own compiler. */
export function readTsconfigSummary(tsconfig: string, directory: string): TsconfigSummary {
  const ts = loadTypeScript();
  const local = (path: string): string => relative(directory, path).replaceAll(sep, "/");
  const filesOf = ({ fileNames }: TypeScript.ParsedCommandLine): readonly string[] =>
    fileNames.map(local).filter((path) => !path.startsWith("..") && !path.endsWith(".d.ts"));
  const root = parse(tsconfig);
  const references = (root.projectReferences ?? [])
    .map((reference) => ts.resolveProjectReferencePath(reference))
    .filter((path) => existsSync(path) && local(dirname(path)) === "");
  const configs = [root, ...references.map(parse)];
  const config = configs.find((each) => filesOf(each).some((path) => path.startsWith("src/"))) ?? root;

  const { module = ts.ModuleKind.CommonJS, rootDir, ...options } = config.options;
  const followsNode = module >= ts.ModuleKind.Node16 && module <= ts.ModuleKind.NodeNext;
  const emitsRequire = followsNode || module === ts.ModuleKind.CommonJS;
  const [first, ...others] = new Set(filesOf(config).map((path) => /^[^/]+(?=\/)/.exec(path)?.[0]));
  // Without output, the existing directory has no advantage, and a framework may treat each of its files as a route.
  const acceptsAnyDirectory =
    options.noEmit === true &&
    Object.entries(config.wildcardDirectories ?? {}).some(
      ([path, flags]) => local(path) === "" && flags === ts.WatchDirectoryFlags.Recursive,
    );
  const hasOutputDirectory = options.outDir !== undefined && options.noEmit !== true;
  const candidates = [
    rootDir === undefined ? undefined : local(rootDir),
    // Without `rootDir`, TypeScript 5 writes its output relative to the directory that contains all sources.
    rootDir === undefined && hasOutputDirectory ? commonDirectory(filesOf(config)) : undefined,
    others.length === 0 && !acceptsAnyDirectory ? first : undefined,
  ];
  return {
    sourceDirectory:
      candidates.find(
        (path) =>
          path !== undefined &&
          /^\w[\w./-]*$/.test(path) &&
          !existsSync(join(directory, path, "package.json")),
      ) ?? "src",
    allowsTsImports:
      options.allowImportingTsExtensions === true || options.rewriteRelativeImportExtensions === true,
    followsNode,
    importsFromCommonJs:
      module !== ts.ModuleKind.Node16 &&
      module !== ts.ModuleKind.Node18 &&
      !(followsNode && isTypeScriptOlderThan("5.8", directory)) &&
      !(emitsRequire && options.verbatimModuleSyntax === true),
    checksLibraries: options.skipLibCheck !== true,
    checksJavaScript: options.checkJs === true,
    emitsJavaScript: hasOutputDirectory && (options.allowJs ?? options.checkJs) === true,
    types: options.types,
  };
}

function commonDirectory(files: readonly string[]): string {
  const parts = files[0]?.split("/") ?? [];
  while (parts.length > 0 && !files.every((file) => file.startsWith(`${parts.join("/")}/`))) parts.pop();
  return parts.join("/");
}

function parse(path: string): TypeScript.ParsedCommandLine {
  const ts = loadTypeScript();
  const source = ts.readJsonConfigFile(path, (file) => ts.sys.readFile(file));
  return ts.parseJsonSourceFileConfigFileContent(source, ts.sys, dirname(path), undefined, path);
}

/**
 * Checks the version of the project's own TypeScript, which can be older than the one that reads its tsconfig.
 * Returns false if no compiler is installed. `minimum` has the form "5.8".
 */
export function isTypeScriptOlderThan(minimum: string, directory: string): boolean {
  try {
    const load = createRequire(join(directory, "package.json"));
    const { version } = load("typescript/package.json") as { readonly version: string };
    return version.localeCompare(minimum, "en", { numeric: true }) < 0;
  } catch {
    return false;
  }
}
