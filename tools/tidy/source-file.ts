import { type Comment, type Node, parseSync, type Program, visitorKeys } from "oxc-parser";

import { isTestFile } from "../source-files.ts";

/** A file in the repository, read and parsed once for all rules. */
export interface SourceFile {
  /** The path relative to the repository root, with forward slashes. */
  readonly path: string;
  readonly text: string;
  /** The file's workspace, such as "packages/engine", "apps/slipway" or "tools". */
  readonly workspace: string;
  /** True for a test-only file, to which fewer restrictions apply. See rules/test-files.ts. */
  readonly isTest: boolean;
  /** Undefined for a file that is not TypeScript or JavaScript. */
  readonly syntax: Syntax | undefined;
}

export interface Syntax {
  readonly program: Program;
  readonly comments: readonly Comment[];
  /** All modules that the file imports or re-exports, including type-only and dynamic imports. */
  readonly imports: readonly ImportedModule[];
}

export interface ImportedModule {
  readonly specifier: string;
  readonly offset: number;
}

export interface Finding {
  readonly path: string;
  readonly line: number;
  /** Describes the fix as well as the problem. */
  readonly message: string;
}

export function readSource(path: string, text: string): SourceFile {
  return {
    path,
    text,
    workspace: workspaceOf(path),
    isTest: isTestFile(path),
    syntax: /\.[cm]?[jt]sx?$/.test(path) ? parse(path, text) : undefined,
  };
}

export function findingAt(file: SourceFile, offset: number, message: string): Finding {
  return { path: file.path, line: lineAt(file.text, offset), message };
}

/** Calls `visit` for every node, parents before children. */
export function walk(root: Node, visit: (node: Node, parent: Node | undefined) => void): void {
  const step = (node: Node, parent: Node | undefined): void => {
    visit(node, parent);
    for (const key of visitorKeys[node.type] ?? []) {
      const child: unknown = Reflect.get(node, key);
      for (const each of Array.isArray(child) ? child : [child]) {
        if (isNode(each)) step(each, node);
      }
    }
  };
  step(root, undefined);
}

/** Returns the 1-based line number of the character at `offset`. */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let at = text.indexOf("\n"); at !== -1 && at < offset; at = text.indexOf("\n", at + 1)) line += 1;
  return line;
}

function workspaceOf(path: string): string {
  const [top, second, third] = path.split("/");
  if (top === undefined || second === undefined) return "";
  return (top === "packages" || top === "apps") && third !== undefined ? `${top}/${second}` : top;
}

function parse(path: string, text: string): Syntax {
  const { program, comments, errors } = parseSync(path, text);
  const [error] = errors;
  if (error !== undefined) throw new Error(`Cannot parse ${path}: ${error.message}`);

  const imports: ImportedModule[] = [];
  walk(program, (node) => {
    const source = importSource(node);
    if (source?.type === "Literal" && typeof source.value === "string") {
      imports.push({ specifier: source.value, offset: source.start });
    }
  });
  return { program, comments, imports };
}

function importSource(node: Node): Node | null {
  switch (node.type) {
    case "ImportDeclaration":
    case "ImportExpression":
    case "ExportAllDeclaration":
    case "ExportNamedDeclaration":
    case "TSImportType":
      return node.source;
    default:
      return null;
  }
}

function isNode(value: unknown): value is Node {
  return typeof value === "object" && value !== null && "type" in value && "start" in value;
}
