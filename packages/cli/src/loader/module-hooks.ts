/**
 * Lets Node import a TypeScript project. Node still loads and caches every module, so each package, including the SDK, has one
 * instance whether it is imported or required.
 */
import { realpathSync } from "node:fs";
import module, { type LoadHookSync, type ModuleHooks, type ResolveHookSync } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";

import { TypeScriptCompiler } from "./compiler.ts";
import { generateCommonJsWrapper, generateJsonModule } from "./generated-module-wrappers.ts";
import { listNodeLoadableImports, listNodeImportGraphSync } from "./native-import-graph.ts";
import { firstMissingPath, ImportResolver, type ModuleFormat } from "./resolver.ts";
import { isTsOrJsxFile, isSdkImport, SourceFileCache } from "./source-files.ts";
import { isInNodeModules, TsconfigCache, type FileReadListener } from "./tsconfig-cache.ts";
import { TS_LOADER_URL } from "./typescript.ts";

export type FailedImport = { readonly specifier: string; readonly importer: string };

/** Replaces `server-only`, a marker for bundlers that throws anywhere else. Next.js projects need not install it. */
const EMPTY_MODULE_URL = "holdfast:empty";

const failedImports = new WeakMap<object, FailedImport>();

/** Returns the import that caused an error in Node's resolver. */
export function findFailedImport(error: Error): FailedImport | undefined {
  return failedImports.get(error);
}

/**
 * Registers the module hooks for a project. `onFile` is not called for installed packages. The hooks also apply to later
 * dynamic imports until they are deregistered.
 */
export async function registerModuleHooks(entry: string, onFile: FileReadListener): Promise<ModuleHooks> {
  const path = realpathSync(entry);
  const hooks = new Hooks(path, await listNodeLoadableImports(pathToFileURL(path).href), (file) => {
    if (!isInNodeModules(file)) onFile(file);
  });
  return module.registerHooks({ resolve: hooks.resolve, load: hooks.load });
}

class Hooks {
  readonly #native: Set<string>;
  readonly #probed = new Set<string>();
  /** Holdfast's own modules. */
  readonly #ownUrls = new Set([TS_LOADER_URL]);
  readonly #onFile: FileReadListener;
  readonly #resolver: ImportResolver;
  readonly #sources: SourceFileCache;
  readonly #compiler: TypeScriptCompiler;

  constructor(entry: string, native: readonly string[], onFile: FileReadListener) {
    const projects = new TsconfigCache(onFile);
    this.#native = new Set(native);
    this.#onFile = onFile;
    this.#resolver = new ImportResolver(projects, entry);
    this.#sources = new SourceFileCache(projects, this.#resolver, onFile);
    this.#compiler = new TypeScriptCompiler(projects, this.#resolver, this.#sources);
  }

  /**
   * Resolves an import and, if needed, probes whether Node can run the imported file without the compiler. The extra probe
   * is needed because the initial probe does not cover dynamic imports.
   */
  readonly resolve: ResolveHookSync = (specifier, context, next) => {
    if (specifier === "server-only") return { url: EMPTY_MODULE_URL, shortCircuit: true };
    const resolved = this.#resolve(specifier, context, next);
    const { url } = resolved;
    const isFromNative = this.#native.has(context.parentURL ?? "");
    if (isFromNative && url.startsWith("file:") && this.#isCompiled(url) && !this.#probed.has(url)) {
      this.#probed.add(url);
      for (const native of listNodeImportGraphSync(url)) this.#native.add(native);
    }
    return resolved;
  };

  readonly #resolve: ResolveHookSync = (specifier, context, next) => {
    const { parentURL = "" } = context;
    if (!parentURL.startsWith("file:") || module.isBuiltin(specifier) || /^(data|file):/.test(specifier))
      return next(specifier, context);
    const importer = fileURLToPath(parentURL);
    const format = moduleFormat(context);
    const isOwn = isSdkImport(specifier) || this.#ownUrls.has(parentURL);
    if (!isOwn && this.#isCompiled(parentURL)) {
      const { file, isPackage } = this.#resolver.resolve(specifier, importer, format);
      if (file !== undefined && !isPackage) return { url: pathToFileURL(file).href, shortCircuit: true };
    }
    try {
      const resolved = next(specifier, context);
      if (isOwn) this.#ownUrls.add(resolved.url);
      return resolved;
    } catch (error) {
      if (isInNodeModules(importer) && !isTsOrJsxFile(importer)) throw error;
      const file = this.#findElsewhere(specifier, importer, format);
      if (file !== undefined) return { url: pathToFileURL(file).href, shortCircuit: true };
      if (error instanceof Error) failedImports.set(error, { specifier, importer });
      throw error;
    }
  };

  readonly load: LoadHookSync = (url, context, next) => {
    if (url === EMPTY_MODULE_URL) return { format: moduleFormat(context), source: "", shortCircuit: true };
    if (!url.startsWith("file:")) return next(url, context);
    const path = fileURLToPath(url);
    this.#onFile(path);
    const isImported = moduleFormat(context) === "module";
    if (isImported && path.endsWith(".json") && context.importAttributes?.type === undefined) {
      const value: unknown = module.createRequire(path)(path);
      return { format: "module", source: generateJsonModule(path, value), shortCircuit: true };
    }
    if (!this.#isCompiled(url)) return next(url, context);
    enableSourceMaps(path);
    const format = this.#sources.format(path);
    if (isImported && format === "commonjs") {
      // No facade is needed, because Node itself detects the exported names in `module.exports = { … }`.
      if (this.#sources.assignsExports(path)) return next(url, context);
      const source = generateCommonJsWrapper(path, this.#compiler.exportedNames(path));
      return { format: "module", source, shortCircuit: true };
    }
    return { format, source: this.#compiler.compile(path), shortCircuit: true };
  };

  #isCompiled(url: string): boolean {
    return isTsOrJsxFile(fileURLToPath(url)) && !this.#native.has(url) && !this.#ownUrls.has(url);
  }

  /** Resolves an import that Node rejects. A CommonJS file may also import a package that only has an `import` condition. */
  #findElsewhere(specifier: string, importer: string, format: ModuleFormat): string | undefined {
    const { file, candidates } = this.#resolver.resolve(specifier, importer, format);
    const found = file ?? this.#resolver.resolve(specifier, importer, "module").file;
    if (found === undefined)
      for (const path of new Set(candidates.filter((one) => !isInNodeModules(one)).map(firstMissingPath)))
        this.#onFile(path);
    return found;
  }
}

function moduleFormat({ conditions }: { readonly conditions: Iterable<string> | undefined }): ModuleFormat {
  return [...(conditions ?? [])].includes("require") ? "commonjs" : "module";
}

/**
 * Makes stack traces and call sites show source positions. The source maps of packages are large, so they are read only if
 * needed.
 */
function enableSourceMaps(path: string): void {
  const current = module.getSourceMapsSupport();
  const nodeModules = current.nodeModules || isInNodeModules(path);
  module.setSourceMapsSupport(true, { nodeModules, generatedCode: current.generatedCode });
}
