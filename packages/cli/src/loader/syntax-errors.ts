/** An error at a position in a source file or a tsconfig, formatted like Node's own syntax errors. */
import { SourceMap, type SourceMapPayload } from "node:module";
import { compileFunction } from "node:vm";

import type TypeScript from "typescript";

import { loadTypeScript } from "./typescript.ts";

type Problem = Pick<TypeScript.Diagnostic, "file" | "start" | "messageText">;

/** Converts a diagnostic to a SyntaxError. `path` is shown if the diagnostic has no position. */
export function tsDiagnosticError({ file, start, messageText }: Problem, path: string): SyntaxError {
  const error = new SyntaxError(loadTypeScript().flattenDiagnosticMessageText(messageText, "\n"));
  let location = path;
  if (file !== undefined && start !== undefined) {
    const { line, character } = file.getLineAndCharacterOfPosition(start);
    const text = file.text.slice(start - character, file.getLineEndOfPosition(start));
    const indent = text.slice(0, character).replaceAll(/[^\t]/g, " ");
    location = `${file.fileName}:${line + 1}\n${text}\n${indent}^`;
  }
  error.stack = `${location}\n\nSyntaxError: ${error.message}`;
  return error;
}

/**
 * Throws if `code` has a syntax error that only Node detects, such as a duplicate declaration. The error has the position in
 * the original `file`. Without this check, Node would report the position in `code`, which ends with an inline source map.
 */
export function assertValidJsSyntax(code: string, file: TypeScript.SourceFile): void {
  try {
    compileFunction(code, [], { filename: "compiled" });
  } catch (error) {
    const { message, stack = "" } = error as SyntaxError;
    const [, line = "1", indent = ""] = /^compiled:(\d+)\n.*\n(\s*)/.exec(stack) ?? [];
    const map = Buffer.from(code.slice(code.lastIndexOf(",") + 1), "base64").toString();
    const entry = new SourceMap(JSON.parse(map) as SourceMapPayload).findEntry(
      Number(line) - 1,
      indent.length,
    );
    const start =
      "originalLine" in entry
        ? file.getPositionOfLineAndCharacter(entry.originalLine, entry.originalColumn)
        : undefined;
    throw tsDiagnosticError({ file, start, messageText: message }, file.fileName);
  }
}
