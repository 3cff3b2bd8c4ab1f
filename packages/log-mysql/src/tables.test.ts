import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { mysqlCreateTableStatements, logTableNames } from "./tables.ts";

test("the published schema has the statements that create the tables", () => {
  const statements = [...mysqlCreateTableStatements(logTableNames("holdfast")).values()].join(";\n\n");
  assertGenerated("docs/reference/mysql-schema.md", `\`\`\`sql\n${statements};\n\`\`\``, "schema");
});
