import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { tableDefinitions, tableNames } from "./tables.ts";

test("the published schema has the statements that create the tables", () => {
  const statements = [...tableDefinitions(tableNames("holdfast")).values()].join(";\n\n");
  assertGenerated("docs/reference/mysql-schema.md", `\`\`\`sql\n${statements};\n\`\`\``, "schema");
});
