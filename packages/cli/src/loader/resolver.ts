/**
 * Resolves imports with TypeScript's rules for bundlers: `paths`, `baseUrl`, optional extensions, `.js` for `.ts`, and
 * directories.
 */
import { existsSync, realpathSync } from "node:fs";
import { dirname, resolve } from "node:path";

import type TypeScript from "typescript";

import { getOrCompute, type TsProject, type TsconfigCache } from "./tsconfig-cache.ts";
import { loadTypeScript } from "./typescript.ts";

export type ModuleFormat = "module" | "commonjs";

export type ResolvedImport = {
  /** The real path. Undefined if no file matches. */
  readonly file: string | undefined;
  /** True if the file was found through node_modules, in which case Node's own result takes precedence. */
  readonly isPackage: boolean;
  /** Paths that would have matched if they existed. */
  readonly candidates: readonly string[];
};

type Lookup = TypeScript.ResolvedModuleWithFailedLookupLocations & {
  readonly failedLookupLocations?: readonly string[];
};

export class ImportResolver {
  readonly #projects: TsconfigCache;
  readonly #entry: string;
  readonly #settings = new Map<
    string,
    readonly [TypeScript.CompilerOptions, TypeScript.ModuleResolutionCache]
  >();

  constructor(projects: TsconfigCache, entry: string) {
    this.#projects = projects;
    this.#entry = entry;
  }

  /**
   * Resolves an import with the importer's tsconfig, falling back to the services file's tsconfig. The fallback is needed
   * because a shared directory may rely on the aliases of the application that compiles it. Pass "types" as `requested` to also
   * find declaration files.
   */
  resolve(
    specifier: string,
    importer: string,
    format: ModuleFormat,
    requested: "code" | "types" = "code",
  ): ResolvedImport {
    const ts = loadTypeScript();
    const mode = format === "module" ? ts.ModuleKind.ESNext : ts.ModuleKind.CommonJS;
    const candidates: string[] = [];
    for (const owner of new Set([importer, this.#entry])) {
      const [options, cache] = this.#settingsOf(this.#projects.of(owner), requested);
      const lookup: Lookup = ts.resolveModuleName(
        specifier,
        importer,
        options,
        ts.sys,
        cache,
        undefined,
        mode,
      );
      const found = lookup.resolvedModule;
      if (found !== undefined)
        return {
          file: realpathSync(found.resolvedFileName),
          isPackage: found.isExternalLibraryImport === true,
          candidates: [],
        };
      candidates.push(...(lookup.failedLookupLocations ?? []).map((path) => resolve(path)));
    }
    return { file: undefined, isPackage: false, candidates };
  }

  #settingsOf({ path, options }: TsProject, requested: "code" | "types") {
    return getOrCompute(this.#settings, `${requested} ${path}`, () => {
      const ts = loadTypeScript();
      const settings: TypeScript.CompilerOptions = {
        ...options,
        module: ts.ModuleKind.Preserve,
        moduleResolution: ts.ModuleResolutionKind.Bundler,
        customConditions: ["node", ...(options.customConditions ?? [])],
        allowJs: true,
        resolveJsonModule: true,
        preserveSymlinks: false,
        traceResolution: false,
        noDtsResolution: requested === "code",
      };
      return [settings, ts.createModuleResolutionCache(process.cwd(), (name) => name, settings)] as const;
    });
  }
}

/** Returns the path up to its first missing component. Only entries of an existing directory can be watched. */
export function firstMissingPath(path: string): string {
  return existsSync(dirname(path)) || dirname(path) === path ? path : firstMissingPath(dirname(path));
}
