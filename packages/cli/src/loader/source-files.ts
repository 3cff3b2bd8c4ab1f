/** Parses each source file once, and decides whether it runs as an ES module or as CommonJS. */
import { dirname } from "node:path";

import type TypeScript from "typescript";

import type { ModuleFormat, ImportResolver } from "./resolver.ts";
import { getOrCompute, type FileReadListener, type TsconfigCache } from "./tsconfig-cache.ts";
import { loadTypeScript } from "./typescript.ts";

/** Returns true for files that might need a compiler before Node can run them. */
export function isTsOrJsxFile(path: string): boolean {
  return /\.([cm]?ts|[jt]sx)$/.test(path);
}

export class SourceFileCache {
  readonly #projects: TsconfigCache;
  readonly #resolver: ImportResolver;
  readonly #onFile: FileReadListener;
  readonly #parsed = new Map<string, TypeScript.SourceFile>();
  readonly #formats = new Map<string, ModuleFormat>();
  readonly #async = new Map<string, boolean>();

  constructor(projects: TsconfigCache, resolver: ImportResolver, onFile: FileReadListener) {
    this.#projects = projects;
    this.#resolver = resolver;
    this.#onFile = onFile;
  }

  parsed(path: string): TypeScript.SourceFile {
    return getOrCompute(this.#parsed, path, () => {
      const ts = loadTypeScript();
      this.#onFile(path);
      const text = ts.sys.readFile(path);
      if (text === undefined) throw new Error(`Cannot read ${path}`);
      const options = {
        languageVersion: ts.ScriptTarget.Latest,
        jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
      };
      return ts.createSourceFile(path, text, options, true);
    });
  }

  /**
   * Determines the module format from the extension and package.json. Without `"type"`, a file is CommonJS unless it is
   * clearly written as an ES module.
   */
  format(path: string): ModuleFormat {
    return getOrCompute(this.#formats, path, () => {
      if (/\.[cm]ts$/.test(path)) return path.endsWith(".mts") ? "module" : "commonjs";
      const type = this.#projects.packageType(dirname(path));
      if (type === "module" || type === "commonjs") return type;
      const source = this.parsed(path);
      const isWrittenForNode = staticImports(source).some((specifier) => /^\..*\.m?ts$/.test(specifier));
      const usesCommonJs = /\b(__dirname|__filename|require[(.])/.test(source.text);
      const isModule = usesImportMeta(source) || this.#isAsync(path) || (isWrittenForNode && !usesCommonJs);
      return isModule ? "module" : "commonjs";
    });
  }

  /** True for a file in plain CommonJS style: it has no `import` or `export`, and uses `exports`. */
  assignsExports(path: string): boolean {
    const source = this.parsed(path);
    return !loadTypeScript().isExternalModule(source) && /\bexports\b/.test(source.text);
  }

  /** True if the file or one of its imports has a top-level `await`, which `require` cannot load. */
  #isAsync(path: string): boolean {
    return getOrCompute(this.#async, path, () => {
      this.#async.set(path, false); // Ends the recursion in an import cycle.
      const source = this.parsed(path);
      if (hasTopLevelAwait(source)) return true;
      return staticImports(source).some((specifier) => {
        const { file } = this.#resolver.resolve(specifier, path, "module");
        return file !== undefined && isTsOrJsxFile(file) && !isSdkImport(specifier) && this.#isAsync(file);
      });
    });
  }
}

/** Returns true for Holdfast's own packages, which always run natively. In a checkout they are TypeScript sources. */
export function isSdkImport(specifier: string): boolean {
  return /^(holdfast(\/|$)|@holdfast\/)/.test(specifier);
}

function staticImports({ statements }: TypeScript.SourceFile): string[] {
  const ts = loadTypeScript();
  return statements.flatMap((statement) => {
    const isImport =
      ts.isImportDeclaration(statement) &&
      statement.importClause?.phaseModifier !== ts.SyntaxKind.TypeKeyword;
    const isExport = ts.isExportDeclaration(statement) && !statement.isTypeOnly;
    const specifier = isImport || isExport ? statement.moduleSpecifier : undefined;
    return specifier !== undefined && ts.isStringLiteral(specifier) ? [specifier.text] : [];
  });
}

function usesImportMeta(node: TypeScript.Node): boolean {
  const ts = loadTypeScript();
  if (ts.isMetaProperty(node)) return node.keywordToken === ts.SyntaxKind.ImportKeyword;
  return ts.forEachChild(node, usesImportMeta) ?? false;
}

function hasTopLevelAwait(node: TypeScript.Node): boolean {
  const ts = loadTypeScript();
  if (ts.isFunctionLike(node)) return false;
  if (ts.isAwaitExpression(node) || node.kind === ts.SyntaxKind.AwaitKeyword) return true;
  const isAwaitUsing =
    ts.isVariableDeclarationList(node) && (node.flags & ts.NodeFlags.BlockScoped) === ts.NodeFlags.AwaitUsing;
  return isAwaitUsing || (ts.forEachChild(node, hasTopLevelAwait) ?? false);
}
