import { formatQueryValue, rowsAsObjects, type SqlQueryValue } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { connectFlags, defineCommand, type CliCommand } from "../command.ts";
import type { CliColumn } from "../output/table.ts";

const TABLES =
  "SELECT table_name AS \"table\", group_concat(column_name, ', ') AS columns FROM information_schema.columns GROUP BY 1";

export const sql: CliCommand = defineCommand({
  description:
    "Runs one read-only SELECT statement on the views described in docs/reference/sql.md. The query sees all changes made before it was sent. Each " +
    "question mark is bound to the next --parameter.",
  args: [{ name: "statement", help: "the SELECT statement", optional: true }],
  options: {
    tables: { type: "boolean", help: "list the views and their columns" },
    parameter: {
      type: "string",
      short: "p",
      value: "VALUE",
      multiple: true,
      help: "string value for a ? placeholder",
    },
    csv: { type: "boolean", help: "print CSV with a header row" },
    ...connectFlags,
  },
  examples: [
    {
      line: `holdfast sql "SELECT id, target, last_failure FROM sys_invocation WHERE status = 'paused'"`,
      help: "list paused invocations",
    },
    {
      line: `holdfast sql "SELECT status, count(*) FROM sys_invocation GROUP BY status" --json`,
      help: "for scripts: one JSON object per line",
    },
    {
      line: 'holdfast sql "SELECT key, value_utf8 FROM state WHERE service_key = ?" -p ada',
      help: "use a parameter",
    },
    { line: "holdfast sql --tables", help: "list the available views" },
  ],
  async run({ args, options, out, admin }) {
    const [statement] = args;
    if (options.tables && statement !== undefined)
      throw usageError("Specify a statement or --tables, not both");
    const query = options.tables ? TABLES : statement;
    if (query === undefined) {
      const hint = "Pass the statement in quotes. Run holdfast sql --tables to list the available views.";
      throw usageError("A SQL statement is required", { hint });
    }
    const response = await admin.query({ query, parameters: options.parameter });
    const { columns, rows } = response;
    if (out.isJson) {
      for (const row of rowsAsObjects(response)) out.jsonLine(row);
    } else if (options.csv) {
      out.csv(response);
    } else {
      out.table(
        columns.map((title, index) => toColumn(title, index, rows)),
        rows.map((row) => row.map(formatQueryValue)),
      );
      out.note(rows.length === 1 ? "1 row" : `${rows.length} rows`);
    }
  },
});

type Row = readonly SqlQueryValue[];

function toColumn(title: string, index: number, rows: readonly Row[]): CliColumn {
  const isNumeric = rows.length > 0 && rows.every((row) => typeof (row[index] ?? 0) === "number");
  return isNumeric ? { title, align: "right" } : { title, shrinks: true };
}
