/** Finds uses of built-in APIs in source files. The type checker tells `iterator.map` from `array.map`. */
import { join } from "node:path";

import ts from "typescript";

import { ROOT } from "./runtimes.ts";

export type Use = { readonly file: string; readonly name: string };

/** Returns the run-time uses of `names`, which have the form that list-built-ins.mjs prints. */
export function findUses(files: readonly string[], names: ReadonlySet<string>): Use[] {
  const members = new Set(Array.from(names, (name) => name.split(".").at(-1)));
  const program = ts.createProgram(
    files.map((file) => join(ROOT, file)),
    {
      module: ts.ModuleKind.NodeNext,
      target: ts.ScriptTarget.ESNext,
      types: ["node"],
      typeRoots: [join(ROOT, "node_modules/@types")],
    },
  );
  const checker = program.getTypeChecker();
  return files.flatMap((file) => {
    const found = new Set<string>();
    const visit = (node) => {
      if (ts.isPartOfTypeNode(node) || ts.isTypeOnlyImportOrExportDeclaration(node)) return;
      if (ts.isIdentifier(node) && members.has(node.text))
        for (const owner of ownersOf(node, checker)) found.add(`${owner}.${node.text}`);
      ts.forEachChild(node, visit);
    };
    visit(program.getSourceFile(join(ROOT, file)));
    return [...found].filter((name) => names.has(name)).map((name) => ({ file, name }));
  });
}

function ownersOf(node, checker): string[] {
  const { parent } = node;
  if (ts.isImportSpecifier(parent)) return [parent.parent.parent.parent.moduleSpecifier.text];
  let receiver;
  if (ts.isPropertyAccessExpression(parent) && parent.name === node) receiver = parent.expression;
  else if (ts.isBindingElement(parent) && ts.isObjectBindingPattern(parent.parent)) receiver = parent.parent;
  else return isBuiltIn(checker.getSymbolAtLocation(node)) ? ["globalThis"] : [];

  const type = checker.getTypeAtLocation(receiver).getNonNullableType();
  // The receiver's own type reveals a member that a cast has added. The member's parent reveals an inherited one.
  return (type.types ?? [type])
    .flatMap((part) => [part.symbol, part.getProperty(node.text)?.declarations?.[0]?.parent.symbol])
    .filter(isBuiltIn)
    .map(({ name }) =>
      name === "__type"
        ? receiver.getText()
        : name
            .replace(/^"(?:node:)?(.*)"$/, "node:$1")
            .replace(/^Readonly|Constructor$|(?<=^Iterator)Object$/, ""),
    );
}

function isBuiltIn(symbol): boolean {
  return symbol?.declarations?.some((declaration) => declaration.getSourceFile().isDeclarationFile) ?? false;
}
