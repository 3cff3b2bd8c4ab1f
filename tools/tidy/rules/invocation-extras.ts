// Protects the optional fields of an invocation row. Each group of fields has one writing module, which the group's comment names,
// and the server reads the fields only through the engine's functions.

import type { Node } from "oxc-parser";

import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile, walk } from "../source-file.ts";

const ENGINE = "packages/engine/src/";
const GROUPS = `${ENGINE}invocation-extras.ts`;
const GROUP = /Written by `([^`]+)`\.\s*\*\/\n(?:export )?type \w+ = \{\n(.*?)\n\};/gs;
const FIELD = /^ {2}readonly (\w+)\?:/gm;

export const extrasWriters: Rule = {
  name: "extras-writers",
  applies: (file) => file.path.startsWith(ENGINE) && !file.isTest,
  check: (files) => {
    const owners = new Map<string, string>();
    const text = files.find(({ path }) => path === GROUPS)?.text ?? "";
    for (const [, owner = "", fields = ""] of text.matchAll(GROUP))
      for (const [, field = ""] of fields.matchAll(FIELD)) owners.set(field, ENGINE + owner);
    return files.flatMap((file) => findNodes(file, (node) => checkWrite(node, file.path, owners)));
  },
};

export const extrasReaders: Rule = {
  name: "extras-readers",
  applies: (file) => file.path.startsWith("packages/server/src/") && !file.isTest,
  check: (files) =>
    files.flatMap((file) =>
      findNodes(file, (node) =>
        readsExtras(node)
          ? `call a function of ${ENGINE}rules/core/read-extras.ts instead of reading extras`
          : undefined,
      ),
    ),
};

function findNodes(file: SourceFile, check: (node: Node) => string | undefined): readonly Finding[] {
  const findings: Finding[] = [];
  if (file.syntax === undefined || !/extras/i.test(file.text)) return findings;
  walk(file.syntax.program, (node) => {
    const message = check(node);
    if (message !== undefined) findings.push(findingAt(file, node.start, message));
  });
  return findings;
}

function checkWrite(node: Node, path: string, owners: ReadonlyMap<string, string>): string | undefined {
  if (node.type !== "CallExpression" || !isNamed(node.callee, "setExtras")) return undefined;
  const changes = node.arguments[1];
  if (changes?.type !== "ObjectExpression") return "pass the changed fields as an object literal";
  for (const property of changes.properties) {
    const field = property.type === "Property" && property.key.type === "Identifier" ? property.key.name : "";
    const owner = owners.get(field);
    if (owner === undefined) return `name each changed field, and add it to a group in ${GROUPS}`;
    if (owner !== path) return `only ${owner} may write ${field}: call one of its functions`;
  }
  return undefined;
}

/** A log record also has `extras`. The server builds those, and may read them from a variable named `record`. */
function readsExtras(node: Node): boolean {
  if (node.type === "MemberExpression")
    return isNamed(node.property, "extras") && !isNamed(node.object, "record");
  return (
    node.type === "ObjectPattern" &&
    node.properties.some((each) => each.type === "Property" && isNamed(each.key, "extras"))
  );
}

function isNamed(node: Node, name: string): boolean {
  return node.type === "Identifier" && node.name === name;
}
