/** Uses the compiler to find the members of the SDK's interfaces that the parity application does not use. */
import { join, resolve } from "node:path";

import ts from "typescript";

const SDK = join(import.meta.dirname, "../../../../sdk/src");
/** The files that declare the context, everything that it takes or returns, and the options of definitions. */
const INTERFACES: Readonly<Record<string, RegExp>> = {
  "context.ts": /./,
  "stream-types.ts": /./,
  "definition/execution-options.ts": /Options$/,
  "definition/event.ts": /Options$/,
  "definition/handler.ts": /^HandlerSpec$/,
};

/** Returns names such as "Context.sleep". A member is used if the application reads it, or sets it in an object literal. */
export function unusedMembers(): string[] {
  const program = ts.createProgram([join(import.meta.dirname, "application.ts")], {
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
    if (resolve(file.fileName, "..") === import.meta.dirname) visit(file);

  const isUnused = ({ declarations = [] }: ts.Symbol): boolean =>
    declarations.every(
      (node) => !used.has(node) && !program.isSourceFileDefaultLibrary(node.getSourceFile()),
    );
  return Object.entries(INTERFACES).flatMap(([path, names]) => {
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
