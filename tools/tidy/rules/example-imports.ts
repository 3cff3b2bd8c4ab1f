// Readers copy the manual and the examples, so both must import from "holdfast/v1". An import from "holdfast" also compiles,
// but selects rules under which the same code can ignore a cancellation.

import type { Rule } from "../rule.ts";
import { findingAt } from "../source-file.ts";

/** Does not match `import "holdfast"`, which is Go. */
const OLDER_IMPORT = /\b(?:from\s+|(?:import|require)\(\s*)["'](?:(?:npm:)?holdfast|@holdfast\/sdk)["']/g;
/** These files describe or test the older entry point. */
const EXEMPT = ["docs/reference/older-rules.md", "CHANGELOG.md", "examples/src/testing/runtime-features.mjs"];

export const exampleImports: Rule = {
  name: "example-imports",
  applies: ({ path }) => /\.md$|^(?:examples|deploy)\//.test(path) && !EXEMPT.includes(path),
  check: (files) =>
    files.flatMap((file) =>
      Array.from(file.text.matchAll(OLDER_IMPORT), ({ index }) =>
        findingAt(file, index, 'this import selects the older rules: add "/v1" to its path'),
      ),
    ),
};
