/** Finds the tsconfig and the package.json that apply to a file. Each package of a monorepo can have its own. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

import type TypeScript from "typescript";

import { tsDiagnosticError } from "./syntax-errors.ts";
import { loadTypeScript } from "./typescript.ts";

/** Called with each file that can affect the compiled output, before the file is read. The file might not exist. */
export type FileReadListener = (path: string) => void;

export type TsProject = {
  /** Undefined for files without a tsconfig. */
  readonly path: string | undefined;
  readonly options: TypeScript.CompilerOptions;
};

const NO_PROJECT: TsProject = { path: undefined, options: {} };

/**
 * Diagnostics that mean a configuration is incomplete: the file cannot be read, or `extends` is missing or circular. Unknown options
 * are ignored, because the project may use a newer compiler.
 */
const FATAL_CODES: ReadonlySet<number> = new Set([5083, 6053, 18000]);
/** Diagnostic codes below this one are syntax errors. */
const FIRST_SEMANTIC_CODE = 2000;

type Config = TsProject & {
  readonly references: readonly string[];
  readonly includes: (file: string) => boolean;
};

export class TsconfigCache {
  readonly #onFile: FileReadListener;
  readonly #configs = new Map<string, Config>();
  readonly #nearest = new Map<string, Config | undefined>();
  readonly #packageTypes = new Map<string, unknown>();

  constructor(onFile: FileReadListener) {
    this.#onFile = onFile;
  }

  /** Returns the nearest tsconfig, or the project among its `references` that includes the file. */
  of(file: string): TsProject {
    const nearest = this.#nearestConfig(dirname(file));
    if (nearest === undefined) return NO_PROJECT;
    if (nearest.references.length === 0) return nearest;
    const candidates = new Set([nearest]);
    for (const config of candidates) {
      if (config.includes(file)) return config;
      for (const path of config.references.filter(existsSync)) candidates.add(this.#config(path));
    }
    return nearest;
  }

  /** Returns the `type` field of the nearest package.json. */
  packageType(folder: string): unknown {
    return getOrCompute(this.#packageTypes, folder, () => {
      const path = join(folder, "package.json");
      if (!existsSync(path))
        return dirname(folder) === folder ? undefined : this.packageType(dirname(folder));
      this.#onFile(path);
      const parsed = loadTypeScript().parseConfigFileTextToJson(path, readFileSync(path, "utf8"));
      if (parsed.error !== undefined) throw tsDiagnosticError(parsed.error, path);
      return (parsed.config as { readonly type?: unknown }).type;
    });
  }

  #nearestConfig(folder: string): Config | undefined {
    return getOrCompute(this.#nearest, folder, () => {
      const paths = [join(folder, "tsconfig.json"), join(folder, "jsconfig.json")];
      const path = paths.find(existsSync);
      if (path !== undefined) return this.#config(path);
      if (existsSync(join(folder, "package.json"))) this.#onFile(join(folder, "tsconfig.json"));
      // An application's tsconfig does not apply to its installed packages.
      const isTop = dirname(folder) === folder || folder.endsWith("node_modules");
      return isTop ? undefined : this.#nearestConfig(dirname(folder));
    });
  }

  #config(path: string): Config {
    return getOrCompute(this.#configs, path, () => {
      const ts = loadTypeScript();
      const { options, projectReferences = [] } = this.#parse(path, () => []);
      let files: ReadonlySet<string> | undefined;
      return {
        path,
        options,
        references: projectReferences.map((reference) => resolve(ts.resolveProjectReferencePath(reference))),
        // Listing the files walks the whole project, so it is only done on demand.
        includes: (file) => {
          files ??= new Set(this.#parse(path, ts.sys.readDirectory).fileNames.map((name) => resolve(name)));
          return files.has(file);
        },
      };
    });
  }

  #parse(
    path: string,
    readDirectory: TypeScript.ParseConfigHost["readDirectory"],
  ): TypeScript.ParsedCommandLine {
    const ts = loadTypeScript();
    const readFile = (file: string): string | undefined => {
      this.#onFile(resolve(file));
      return ts.sys.readFile(file);
    };
    const source = ts.readJsonConfigFile(path, readFile);
    const host = { ...ts.sys, readFile, readDirectory };
    const parsed = ts.parseJsonSourceFileConfigFileContent(source, host, dirname(path), undefined, path);
    const fatal = ts
      .getConfigFileParsingDiagnostics(parsed)
      .find(({ code }) => code < FIRST_SEMANTIC_CODE || FATAL_CODES.has(code));
    // Ignore errors in installed packages. Their tsconfig often extends a file that was not published.
    if (fatal !== undefined && !isInNodeModules(path)) throw tsDiagnosticError(fatal, path);
    return parsed;
  }
}

/**
 * Returns true if the path is inside node_modules. Workspace packages do not count, because Node and TypeScript resolve
 * their links to the real path.
 */
export function isInNodeModules(path: string): boolean {
  return /[/\\]node_modules[/\\]/.test(path);
}

export function getOrCompute<Key, Value>(map: Map<Key, Value>, key: Key, compute: () => Value): Value {
  if (!map.has(key)) map.set(key, compute());
  return map.get(key) as Value;
}
