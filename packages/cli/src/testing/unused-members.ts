/** Uses the compiler to find the members of the SDK's interfaces that an application does not use. */
import { dirname, join, resolve, sep } from "node:path";

import ts from "typescript";

const SDK = join(import.meta.dirname, "../../../sdk/src");

/**
 * Returns names such as "Context.sleep". A member is used if a file in or below the directory of `entryPath` reads it, or sets it in an
 * object literal. `selection` maps the SDK's files to the names of the interfaces to check.
 */
export function unusedMembers(entryPath: string, selection: Readonly<Record<string, RegExp>>): string[] {
  const program = ts.createProgram([entryPath], {
    module: ts.ModuleKind.NodeNext,
    lib: ["lib.esnext.d.ts"],
    types: [],
    strict: true,
  });
  const checker = program.getTypeChecker();
  const used = new Set<ts.Declaration>();
  const visit = (node: ts.Node): void => {
    for (const member of membersAt(checker, node))
      for (const declaration of member?.declarations ?? []) used.add(declaration);
    node.forEachChild(visit);
  };
  for (const file of program.getSourceFiles())
    if (resolve(file.fileName).startsWith(dirname(entryPath) + sep)) visit(file);

  const isUnused = ({ declarations = [] }: ts.Symbol): boolean =>
    declarations.every(
      (node) => !used.has(node) && !program.isSourceFileDefaultLibrary(node.getSourceFile()),
    );
  return Object.entries(selection).flatMap(([path, names]) => {
    const interfaces = (program.getSourceFile(join(SDK, path))?.statements ?? [])
      .filter(ts.isInterfaceDeclaration)
      .filter(({ name }) => names.test(name.text));
    if (interfaces.length === 0) throw new Error(`${path} declares no interface that matches ${names}`);
    return interfaces.flatMap((node) =>
      checker
        .getTypeAtLocation(node)
        .getProperties()
        .filter(isUnused)
        .map((member) => `${node.name.text}.${member.name}`),
    );
  });
}

function membersAt(checker: ts.TypeChecker, node: ts.Node): ReadonlyArray<ts.Symbol | undefined> {
  if (ts.isPropertyAccessExpression(node)) return [checker.getSymbolAtLocation(node)];
  if (!ts.isPropertyAssignment(node) && !ts.isShorthandPropertyAssignment(node)) return [];
  const type = checker.getContextualType(node.parent);
  return (type?.isUnion() === true ? type.types : [type]).map((each) =>
    each?.getProperty(node.name.getText()),
  );
}
