import type { Rule } from "../rule.ts";
import { type Finding, findingAt, walk } from "../source-file.ts";

/** The files that are part of an entry point's list. This rule applies to them too, so every name is still listed once. */
const LISTS = ["/portable-exports.ts", "/admin-exports.ts"];

/** Forbids `export *`. A public API lists its names explicitly, so that it cannot grow by accident. */
export const starExports: Rule = {
  name: "star-exports",
  applies: (file) => file.syntax !== undefined,
  check: (files) =>
    files.flatMap((file) => {
      const findings: Finding[] = [];
      if (file.syntax === undefined) return findings;
      walk(file.syntax.program, (node) => {
        if (node.type !== "ExportAllDeclaration" || LISTS.some((list) => node.source.value.endsWith(list)))
          return;
        findings.push(
          findingAt(file, node.start, `use named exports instead of * from "${node.source.value}"`),
        );
      });
      return findings;
    }),
};
