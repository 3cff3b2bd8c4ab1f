import { parseSync } from "oxc-parser";

/**
 * Wraps everything after a program's imports in an immediately invoked async function, preserving line numbers. The program
 * must have no exports. A rejection still terminates the process.
 */
export function wrapTopLevelAwait(path: string, source: string): string {
  const { body } = parseSync(path, source).program;
  const exported = body.find(({ type }) => type.startsWith("Export"));
  if (exported !== undefined) throw new Error(`Cannot wrap ${path}: it has exports, which are not supported`);

  const imports = body.filter(({ type }) => type === "ImportDeclaration");
  const end = imports.at(-1)?.end ?? 0;
  if (body.slice(0, imports.length).some(({ type }) => type !== "ImportDeclaration")) {
    throw new Error(`Cannot wrap ${path}: an import follows a statement`);
  }
  return `${source.slice(0, end)} void (async () => {${source.slice(end)}\n})();\n`;
}
