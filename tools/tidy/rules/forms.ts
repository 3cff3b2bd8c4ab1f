// Keeps every form in the console and the dashboard to one action. Enter in a field activates a form's first submit button,
// so in a form with two actions, it can perform the wrong one.

import type { Node } from "oxc-parser";

import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile, walk } from "../source-file.ts";

/** The elements that only `packages/ui` may use, and the components that replace them. */
const WRAPPED = new Map([
  ["form", "Form"],
  ["dialog", "Dialog"],
]);

export const forms: Rule = {
  name: "forms",
  applies: (file) => /^(?:packages|apps)\/.*\.tsx$/.test(file.path),
  check: (files) => files.flatMap(findingsOf),
};

function findingsOf(file: SourceFile): readonly Finding[] {
  const findings: Finding[] = [];
  if (file.syntax === undefined) return findings;
  const report = (node: Node, message: string): void =>
    void findings.push(findingAt(file, node.start, message));
  walk(file.syntax.program, (node) => {
    const tag = tagOf(node);
    if (WRAPPED.has(tag) && !file.path.startsWith("packages/ui/"))
      report(node, `use ${WRAPPED.get(tag)} from @holdfast/ui instead of <${tag}>`);
    if (node.type === "Identifier" && node.name === "submitter")
      report(node, "a form has one action: move the other action to its own form or button");
    if (tag !== "Form") return;
    let submitButtons = 0;
    walk(node, (child) => {
      if (isSubmitButton(child) && ++submitButtons > 1)
        report(child, 'a form has one submit button: give this button type="button"');
    });
  });
  return findings;
}

function tagOf(node: Node): string {
  const name = node.type === "JSXElement" ? node.openingElement.name : undefined;
  return name?.type === "JSXIdentifier" ? name.name : "";
}

function isSubmitButton(node: Node): boolean {
  if (node.type !== "JSXElement" || tagOf(node) !== "button") return false;
  return !node.openingElement.attributes.some(
    (each) =>
      each.type === "JSXAttribute" &&
      each.name.name === "type" &&
      each.value?.type === "Literal" &&
      each.value.value === "button",
  );
}
