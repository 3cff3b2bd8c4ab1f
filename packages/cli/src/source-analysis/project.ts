/** Parses a project's files and their imports, and resolves names. It reads no installed packages, and runs no code. */
import { resolve } from "node:path";

import type { CompilerHost, CompilerOptions, Node, SourceFile, TypeChecker } from "typescript";

import { ImportResolver } from "../loader/resolver.ts";
import { isSdkImport } from "../loader/source-files.ts";
import { getOrCompute, isInNodeModules, TsconfigCache } from "../loader/tsconfig-cache.ts";
import {
  assignmentTargets,
  ancestors,
  descendants,
  enclosingFunction,
  methodCall,
  ts,
  unwrap,
} from "./syntax.ts";

const SDK_FUNCTIONS = ["service", "object", "workflow", "handler", "shared", "transaction"];
/** Every import of the SDK resolves to these declarations, so the compiler follows renamed imports, re-exports and type aliases. */
const SDK_FILE = "/holdfast-sdk.d.ts";
const SDK_DECLARATIONS = `
${SDK_FUNCTIONS.map((name) => `export function ${name}(): any;`).join("")}
export interface Context<A = any, B = any> { "~context": true }
export { Context as ObjectContext, Context as SharedContext, Context as WorkflowContext, Context as WorkflowSharedContext };`;

const OPTIONS: CompilerOptions = {
  allowJs: true,
  noLib: true,
  types: [],
  jsx: ts.JsxEmit.Preserve,
  module: ts.ModuleKind.Preserve,
};

export class SourceProject {
  readonly nodes: readonly Node[];
  readonly #checker: TypeChecker;
  /** The identifiers in each function or file, by name. */
  readonly #identifiers = new Map<Node, ReadonlyMap<string | undefined, readonly Node[]>>();
  readonly #reassignments = new Map<Node, readonly Node[]>();

  constructor(files: readonly string[]) {
    const program = ts.createProgram(files.filter(isProjectSource), OPTIONS, createHost(files[0] ?? ""));
    const isValid = (file: SourceFile): boolean => program.getSyntacticDiagnostics(file).length === 0;
    this.#checker = program.getTypeChecker();
    this.nodes = program
      .getSourceFiles()
      .filter(isValid)
      .flatMap((file) => descendants(file));
  }

  /** Returns the declaration of a variable or property, also if it is imported. */
  declaration(node: Node): Node | undefined {
    if (!ts.isIdentifier(node) && !ts.isPropertyAccessExpression(node)) return undefined;
    const symbol = ts.isShorthandPropertyAssignment(node.parent)
      ? this.#checker.getShorthandAssignmentValueSymbol(node.parent)
      : this.#checker.getSymbolAtLocation(node);
    return (symbol && symbol.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol)
      ?.valueDeclaration;
  }

  /** Returns the uses of a variable in its own file. */
  references(variable: Node): readonly Node[] {
    const { name } = variable as { readonly name?: Node };
    const scope = enclosingFunction(variable) ?? variable.getSourceFile();
    const byName = getOrCompute(this.#identifiers, scope, () =>
      Map.groupBy(descendants(scope).filter(ts.isIdentifier), ({ text }) => text),
    );
    return (byName.get(name?.getText()) ?? []).filter(
      (node) => node !== name && this.declaration(node) === variable,
    );
  }

  /** Returns the assignments to a variable, apart from its initializer. */
  reassignments(variable: Node): readonly Node[] {
    if (!ts.isVariableDeclaration(variable) || variable.parent.flags & ts.NodeFlags.Const) return [];
    return getOrCompute(this.#reassignments, variable, () =>
      this.references(variable).flatMap((use) =>
        ancestors(use).filter((node) => assignmentTargets(node).includes(use)),
      ),
    );
  }

  /** Follows names to the expression or declaration that defines a value. Stops at a variable that is reassigned. */
  definition(expression: Node): Node {
    const chain = new Set([unwrap(expression)]);
    for (const node of chain) chain.add(unwrap(this.#initializer(node) ?? this.declaration(node) ?? node));
    return [...chain].at(-1) ?? expression;
  }

  /** Returns the definition of a property of an object literal. */
  property(object: Node, name: string): Node | undefined {
    const literal = this.definition(object);
    if (!ts.isObjectLiteralExpression(literal)) return undefined;
    const members = literal.properties.flatMap((member) => {
      const spread = ts.isSpreadAssignment(member) ? this.definition(member) : member;
      return ts.isObjectLiteralExpression(spread) ? spread.properties : [member];
    });
    const found = members.findLast(
      (member) => member.name && "text" in member.name && member.name.text === name,
    );
    return found && this.definition(found);
  }

  /** Returns the name of the SDK function that the node calls. */
  sdkFunction(node: Node): string | undefined {
    if (!ts.isCallExpression(node)) return undefined;
    const call = methodCall(node);
    if (call && !SDK_FUNCTIONS.includes(call.method)) return undefined;
    if (call && this.#loadsSdk(call.receiver)) return call.method;
    const callee = this.definition(node.expression);
    if (ts.isBindingElement(callee) && this.#loadsSdk(callee.parent.parent))
      return (callee.propertyName ?? callee.name).getText();
    return ts.isFunctionDeclaration(callee) && callee.getSourceFile().fileName === SDK_FILE
      ? callee.name?.text
      : undefined;
  }

  hasContextType(node: Node): boolean {
    return this.#checker.getTypeAtLocation(node).getProperty("~context") !== undefined;
  }

  /** Recognizes `await import(…)`, and `require(…)` in a TypeScript file, which the compiler does not treat as aliases. */
  #loadsSdk(expression: Node): boolean {
    const [, specifier = ""] =
      /^(?:require|await import)\(["'](.+)["']\)$/.exec(this.definition(expression).getText()) ?? [];
    return isSdkImport(specifier);
  }

  #initializer(node: Node): Node | undefined {
    if (ts.isPropertyAssignment(node)) return node.initializer;
    if (ts.isShorthandPropertyAssignment(node)) return node.name;
    if (ts.isExportAssignment(node) || ts.isSpreadAssignment(node)) return node.expression;
    // CommonJS declares an export with an assignment.
    const assignment =
      ts.isPropertyAccessExpression(node) && this.declaration(node) === node ? node.parent : node;
    if (ts.isBinaryExpression(assignment) && assignment.operatorToken.getText() === "=")
      return assignment.right;
    if (!ts.isVariableDeclaration(node)) return undefined;
    return this.reassignments(node).length === 0 ? node.initializer : undefined;
  }
}

function isProjectSource(path: string): boolean {
  return /\.([cm]?[jt]s|[jt]sx)$/.test(path) && !isInNodeModules(path);
}

function createHost(entry: string): CompilerHost {
  const resolver = new ImportResolver(new TsconfigCache(() => {}), entry);
  const host = ts.createCompilerHost(OPTIONS, true);
  host.readFile = (path) => (path === SDK_FILE ? SDK_DECLARATIONS : ts.sys.readFile(path));
  host.resolveModuleNameLiterals = (literals, importer) =>
    literals.map(({ text }) => {
      const file = isSdkImport(text) ? SDK_FILE : resolver.resolve(text, resolve(importer), "module").file;
      if (file === undefined || !isProjectSource(file)) return { resolvedModule: undefined };
      return { resolvedModule: { resolvedFileName: file, extension: /(\.d)?\.\w+$/.exec(file)?.[0] ?? "" } };
    });
  return host;
}
