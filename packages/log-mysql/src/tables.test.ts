import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { schemaOf, tablesOf } from "./tables.ts";

test("the published schema has the statements that create the tables", () => {
  const statements = [...schemaOf(tablesOf("holdfast")).values()].join(";\n\n");
  assertGenerated("docs/reference/mysql-schema.md", `\`\`\`sql\n${statements};\n\`\`\``, "schema");
});
