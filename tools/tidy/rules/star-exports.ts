import type { Rule } from "../rule.ts";
import { type Finding, findingAt, walk } from "../source-file.ts";

/** The file that lists the names shared by the SDK's two entry points. */
const SHARED_LIST = "/portable-exports.ts";

/** Forbids `export *`. A public API lists its names explicitly, so that it cannot grow by accident. */
export const starExports: Rule = {
  name: "star-exports",
  applies: (file) => file.syntax !== undefined,
  check: (files) =>
    files.flatMap((file) => {
      const findings: Finding[] = [];
      if (file.syntax === undefined) return findings;
      walk(file.syntax.program, (node) => {
        if (node.type !== "ExportAllDeclaration" || node.source.value.endsWith(SHARED_LIST)) return;
        findings.push(
          findingAt(file, node.start, `use named exports instead of * from "${node.source.value}"`),
        );
      });
      return findings;
    }),
};
