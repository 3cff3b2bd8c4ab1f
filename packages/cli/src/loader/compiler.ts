/**
 * Compiles TypeScript files in memory, without type checking. The compiler also reads each file's imports, which it needs to
 * remove re-exported types and to compute decorator metadata.
 */
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

import type TypeScript from "typescript";

import type { ImportResolver } from "./resolver.ts";
import { isTsOrJsxFile, isSdkImport, type SourceFileCache } from "./source-files.ts";
import { assertValidJsSyntax, tsDiagnosticError } from "./syntax-errors.ts";
import { getOrCompute, type TsProject, type TsconfigCache } from "./tsconfig-cache.ts";
import { loadTypeScript } from "./typescript.ts";

/** The options of a tsconfig that change the behavior of the emitted code, apart from those that `emitOptions` computes. */
const INHERITED_OPTIONS = [
  "alwaysStrict",
  "emitDecoratorMetadata",
  "experimentalDecorators",
  "jsxFactory",
  "jsxFragmentFactory",
  "jsxImportSource",
  "strict",
  "strictNullChecks",
  "verbatimModuleSyntax",
] as const;

export type ExportedNames = {
  readonly names: readonly string[];
  /** The URLs of JavaScript modules that are re-exported with `export *`. */
  readonly stars: readonly string[];
};

export class TypeScriptCompiler {
  readonly #projects: TsconfigCache;
  readonly #resolver: ImportResolver;
  readonly #sources: SourceFileCache;
  readonly #programs = new Map<TsProject, TypeScript.Program[]>();

  constructor(projects: TsconfigCache, resolver: ImportResolver, sources: SourceFileCache) {
    this.#projects = projects;
    this.#resolver = resolver;
    this.#sources = sources;
  }

  /** Returns JavaScript with an inline source map. Throws a SyntaxError that shows the offending line. */
  compile(path: string): string {
    const source = this.#sources.parsed(path);
    const program = this.#getProgram(path);
    const [error] = program.getSyntacticDiagnostics(source);
    if (error !== undefined) throw tsDiagnosticError(error, path);
    let code = "";
    program.emit(source, (_name, text) => (code = text));
    if (this.#sources.format(path) === "commonjs") assertValidJsSyntax(code, source);
    return code;
  }

  /** Returns the names of the values that a file exports with `export` declarations. */
  exportedNames(path: string): ExportedNames {
    const ts = loadTypeScript();
    const checker = this.#getProgram(path).getTypeChecker();
    const module = checker.getSymbolAtLocation(this.#sources.parsed(path));
    const names = (module === undefined ? [] : checker.getExportsOfModule(module)).filter((symbol) => {
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      return (target.flags & ts.SymbolFlags.Value) !== 0;
    });
    return { names: names.map(({ name }) => name), stars: this.#starExports(path) };
  }

  #starExports(path: string): readonly string[] {
    const ts = loadTypeScript();
    const stars: string[] = [];
    const files = new Set([path]);
    for (const importer of files)
      for (const statement of this.#sources.parsed(importer).statements) {
        if (!ts.isExportDeclaration(statement) || statement.isTypeOnly || statement.exportClause) continue;
        const specifier = (statement.moduleSpecifier as TypeScript.StringLiteral).text;
        const { file } = this.#resolver.resolve(specifier, importer, "commonjs");
        if (file !== undefined && isTsOrJsxFile(file) && !isSdkImport(specifier)) files.add(file);
        else stars.push(file === undefined ? specifier : pathToFileURL(file).href);
      }
    return stars;
  }

  #getProgram(path: string): TypeScript.Program {
    const project = this.#projects.of(path);
    const programs = getOrCompute(this.#programs, project, () => []);
    const known = programs.find((program) => program.getSourceFile(path) !== undefined);
    if (known !== undefined) return known;
    const options = emitOptions(project);
    const program = loadTypeScript().createProgram([path], options, this.#host(options));
    programs.push(program);
    return program;
  }

  #host(options: TypeScript.CompilerOptions): TypeScript.CompilerHost {
    const ts = loadTypeScript();
    return {
      ...ts.createCompilerHost(options),
      getSourceFile: (name) => {
        const path = resolve(name);
        if (!ts.sys.fileExists(path)) return undefined;
        const source = this.#sources.parsed(path);
        const isModule = source.isDeclarationFile || this.#sources.format(path) === "module";
        source.impliedNodeFormat = isModule ? ts.ModuleKind.ESNext : ts.ModuleKind.CommonJS;
        return source;
      },
      resolveModuleNameLiterals: (literals, _name, _reference, _options, importer) =>
        literals.map((literal) => {
          const file = this.#visibleFile(literal, importer, options);
          const extension = /(\.d)?\.\w+$/.exec(file ?? "")?.[0] ?? "";
          return { resolvedModule: file === undefined ? undefined : { resolvedFileName: file, extension } };
        }),
    };
  }

  /**
   * Returns the file that the compiler should read for an import. Declaration files can be large, so they are read only if
   * the output depends on whether a name is a type. Without the declaration file, the compiler removes any import that is
   * not used as a value.
   */
  #visibleFile(
    literal: TypeScript.StringLiteralLike,
    importer: TypeScript.SourceFile,
    options: TypeScript.CompilerOptions,
  ): string | undefined {
    const path = resolve(importer.fileName);
    const format = importer.isDeclarationFile ? "module" : this.#sources.format(path);
    const { file } = this.#resolver.resolve(literal.text, path, format);
    if (file !== undefined && isTsOrJsxFile(file) && !isSdkImport(literal.text)) return file;
    const needsTypes =
      file === undefined ||
      importer.isDeclarationFile ||
      (format === "module" && (options.emitDecoratorMetadata === true || isReexported(literal, importer)));
    const types = needsTypes ? this.#resolver.resolve(literal.text, path, format, "types").file : undefined;
    return types !== undefined && isTsOrJsxFile(types) ? types : undefined;
  }
}

/** True for the specifier of `export { A } from "…"`, and of `import { A } from "…"` in a file with `export { A }`. */
function isReexported({ parent }: TypeScript.Node, { statements }: TypeScript.SourceFile): boolean {
  const ts = loadTypeScript();
  if (ts.isExportDeclaration(parent)) return !parent.isTypeOnly;
  const bindings = ts.isImportDeclaration(parent) ? parent.importClause?.namedBindings : undefined;
  if (bindings === undefined || !ts.isNamedImports(bindings)) return false;
  const exported = statements
    .filter(ts.isExportDeclaration)
    .flatMap(({ exportClause: clause }) => (clause && ts.isNamedExports(clause) ? clause.elements : []))
    .map(({ propertyName, name }) => (propertyName ?? name).text);
  return bindings.elements.some(({ name }) => exported.includes(name.text));
}

function emitOptions({ path, options }: TsProject): TypeScript.CompilerOptions {
  const { JsxEmit, ModuleKind, ScriptTarget } = loadTypeScript();
  const { jsx = JsxEmit.Preserve, module = ModuleKind.None, target } = options;
  // Before version 6, TypeScript used different defaults unless `module` was one of the Node modes.
  const hasOldDefaults = module < ModuleKind.Node16 && path !== undefined && compilerVersion(path) < 6;
  return {
    ...Object.fromEntries(INHERITED_OPTIONS.map((name) => [name, options[name]])),
    esModuleInterop: options["esModuleInterop"] ?? !(hasOldDefaults && module === ModuleKind.CommonJS),
    useDefineForClassFields:
      options.useDefineForClassFields ??
      (target === undefined ? !hasOldDefaults : target >= ScriptTarget.ES2022),
    jsx: jsx === JsxEmit.Preserve || jsx === JsxEmit.ReactNative ? JsxEmit.ReactJSX : jsx,
    // The newest target for which TypeScript still transforms decorators, which Node does not support.
    target: ScriptTarget.ES2025,
    module: ModuleKind.NodeNext,
    allowJs: true,
    preserveConstEnums: true,
    inlineSourceMap: true,
    noCheck: true,
    noLib: true,
    types: [],
    suppressOutputPathCheck: true,
  };
}

/** Returns the major version of the project's own TypeScript, or Infinity if none is installed. */
function compilerVersion(tsconfig: string): number {
  try {
    const { version } = createRequire(tsconfig)("typescript/package.json") as { readonly version: string };
    return Number.parseInt(version, 10);
  } catch {
    return Infinity;
  }
}
