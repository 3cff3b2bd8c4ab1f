// Limits the length of functions. The length of files is only reported, because a file is split by job and not by size.

import type { Node } from "oxc-parser";

import type { Rule } from "../rule.ts";
import { lineAt, type SourceFile, walk } from "../source-file.ts";

const FUNCTION_LINES_MAX = 70;

export interface Size {
  /** A file's path, or `path#function`. */
  readonly key: string;
  readonly path: string;
  readonly line: number;
  readonly lines: number;
}

export const sizes: Rule = {
  name: "sizes",
  applies: (file) => file.syntax !== undefined,
  // A suite's outermost callback spans all of its tests, so the limit does not apply to test files.
  check: (files) =>
    functionSizes(files.filter((file) => !file.isTest))
      .filter(({ lines }) => lines > FUNCTION_LINES_MAX)
      .map(({ key, path, line, lines }) => ({
        path,
        line,
        message: `function has ${lines} lines, but the limit is ${FUNCTION_LINES_MAX}: split ${key}`,
      })),
};

export function fileSizes(files: readonly SourceFile[]): readonly Size[] {
  return files.map((file) => {
    const lines = lineAt(file.text, file.text.trimEnd().length);
    return { key: file.path, path: file.path, line: 1, lines };
  });
}

export function functionSizes(files: readonly SourceFile[]): readonly Size[] {
  return files.flatMap((file) => {
    const found: Size[] = [];
    if (file.syntax === undefined) return found;
    walk(file.syntax.program, (node, parent) => {
      if (!isFunction(node)) return;
      const line = lineAt(file.text, node.start);
      const lines = lineAt(file.text, node.end) - line + 1;
      found.push({ key: `${file.path}#${functionName(node, parent)}`, path: file.path, line, lines });
    });
    return found;
  });
}

type FunctionNode = Node & { type: "FunctionDeclaration" | "FunctionExpression" | "ArrowFunctionExpression" };

function isFunction(node: Node): node is FunctionNode {
  return /^(FunctionDeclaration|FunctionExpression|ArrowFunctionExpression)$/.test(node.type);
}

function functionName(node: FunctionNode, parent: Node | undefined): string {
  if (node.id !== null && node.id !== undefined) return node.id.name;
  switch (parent?.type) {
    case "VariableDeclarator":
      return parent.id.type === "Identifier" ? parent.id.name : "anonymous";
    case "MethodDefinition":
    case "PropertyDefinition":
    case "Property":
      return keyName(parent.key);
    default:
      return "anonymous";
  }
}

function keyName(key: Node): string {
  if (key.type === "Identifier") return key.name;
  return key.type === "PrivateIdentifier" ? `#${key.name}` : "computed";
}
