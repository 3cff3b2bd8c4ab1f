// Forbids `test.only(...)` and the option `only`. Node would omit every other test of the process without reporting a skip.

import type { Node } from "oxc-parser";

import type { Rule } from "../rule.ts";
import { type Finding, findingAt, walk } from "../source-file.ts";

const DECLARATIONS = ["describe", "it", "suite", "test"];

export const focusedTests: Rule = {
  name: "focused-tests",
  applies: (file) => file.syntax?.imports.some(({ specifier }) => specifier === "node:test") === true,
  check: (files) =>
    files.flatMap((file) => {
      const findings: Finding[] = [];
      if (file.syntax === undefined) return findings;
      walk(file.syntax.program, (node) => {
        if (isFocused(node))
          findings.push(findingAt(file, node.start, '"only" disables the other tests: remove it'));
      });
      return findings;
    }),
};

function isFocused(node: Node): boolean {
  if (node.type === "MemberExpression")
    return isNamed(node.object, DECLARATIONS) && isNamed(node.property, ["only"]);
  if (node.type !== "CallExpression" || !isNamed(node.callee, DECLARATIONS)) return false;
  return node.arguments
    .flatMap((argument) => (argument.type === "ObjectExpression" ? argument.properties : []))
    .some((option) => option.type === "Property" && isNamed(option.key, ["only"]));
}

function isNamed(node: Node, names: readonly string[]): boolean {
  return node.type === "Identifier" && names.includes(node.name);
}
