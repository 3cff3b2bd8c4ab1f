/** Generates docs/sql.md from a template and the view definitions. */

import { QUERY_EXAMPLES } from "@holdfast/protocol";

import { views } from "./views/views.ts";
import { vqueueViews } from "./views/vqueue-views.ts";

const HEADER = `# SQL over the engine's state

<!-- Made from packages/server/src/query. Change it there; UPDATE=1 with its tests rewrites this page. -->

One SELECT over invocations, journals, state and everything else the engine knows:

\`\`\`sh
holdfast sql "SELECT id, target, status FROM sys_invocation"
curl localhost:9070/query --json '{"query":"SELECT id, target, status FROM sys_invocation"}'
\`\`\`

A query changes nothing. It sees the state of one moment, with everything that was acknowledged before the query was sent.

## Examples

${QUERY_EXAMPLES.map(({ title, sql }) => `${title}:\n\n\`\`\`sql\n${sql}\n\`\`\``).join("\n\n")}

## SQL dialect

The dialect is SQLite's, with joins, subqueries, WITH, window functions and JSON functions (\`json_extract\`, \`json_each\`). For Restate's clients, which write for
DataFusion, it also understands:

- \`SHOW TABLES\`, \`SHOW COLUMNS FROM view\`, \`DESCRIBE view\`, \`information_schema.tables\` and \`information_schema.columns\`;
- \`restate.public.sys_invocation\` and \`public.sys_invocation\` for the view;
- the column \`index\` without quotes, \`ILIKE\`, \`CAST(x AS STRING)\`, and \`first_value(x ORDER BY y)\` as an aggregate;
- \`now()\`, \`now() - interval '1 hour'\`, \`to_timestamp('2026-11-23T10:00:00Z')\`, \`date_trunc('hour', created_at)\`. Shorter:
  \`ago('1h')\`.

| type or feature | here |
|---|---|
| times and durations | texts in ISO 8601 (\`2026-11-23T02:06:11.310Z\`, \`PT86400S\`). \`julianday(b) - julianday(a)\` is the difference in days |
| comparisons with times | with \`ago('1h')\`, \`datetime('now', '-1 day')\`, \`'2026-12-19 23:59:59'\` (UTC), \`'2026-12-19T23:59:59+01:00'\`, a day or another time. Anything else is refused |
| booleans | 0 and 1 in expressions; \`WHERE completed\` and \`completed = true\` work |
| lists | JSON texts |
| \`partition_key\` | compared as a signed number |
| types in results | as in the view if the column has the same name there. Conditions (\`d.id IS NOT NULL AS is_there\`) are booleans |
| columns with the same name | become one field of a JSON row: rename them with \`AS\` |
| \`LIKE\` | ignores the case of ASCII letters |
| \`x::type\`, \`array_agg\`, other intervals than after \`now()\`, other functions of DataFusion | not supported |
| \`EXPLAIN\`, and everything else that is not a SELECT | refused |
| \`Suspended\` in \`sys_journal_events\` | does not occur: the status alone shows a suspension |

## Speed and limits

- Columns that a query does not name cost nothing. \`id = '…'\` and \`status = '…'\` use an index; other conditions read every row. \`invoked_by_id = …\` reads every row once for the whole statement.
- If something has changed since the last checkpoint, the engine first takes one. That is cheap for a person, but do not query in a loop without a pause.
- A query runs in a separate process of low priority. It is ended at \`query.timeLimit\`, \`query.memoryBytesMax\`, \`query.rowsMax\` or
  \`query.resultBytesMax\`, and the error names the limit. \`query.runningMax\` queries run at a time, \`query.waitingMax\` wait.
- Messages and names are [shortened](http.md#long-texts-and-values) to 20,000 characters, in conditions as well. Payloads are whole:
  leave their columns out, or select by \`raw_length\` or \`value_length\`, where they have megabytes.
- While the store cannot be written, a query fails after its time limit, and so do those that wait behind it. Lists
  (\`holdfast invocations list\`) still work.
- An engine without a data directory has no queries.

## POST /query

The body is \`{"query": "SELECT … WHERE status = ?", "parameters": ["paused"]}\`, with a value for each \`?\`. The paths are \`/query\` and
\`/v2/query\` to \`/v5/query\`. The response is sent when it is complete. Its form depends on the header \`accept\`:

| \`accept\` | response |
|---|---|
| \`application/json\`, exactly | \`{"rows": [{"id": "inv_1…"}]}\`: without NULL values, bytes in hexadecimal, whole numbers with all their digits |
| \`application/vnd.holdfast.table+json\` | \`{"columns": ["id"], "rows": [["inv_1…"]]}\` |
| anything else | an Arrow IPC stream, \`application/vnd.apache.arrow.stream\` |

With a token of the role [viewer](http.md#who-may-what), columns that are marked as payloads are NULL, in conditions as well.

## Views

`;

const EMPTY_HEADER = `
### Views without rows

Restate's tools also read these. They are empty, because there are no vqueues here.

| view | meaning | columns |
|---|---|---|
`;

export function sqlDocument(): string {
  const filled = views.filter((view) => !vqueueViews.includes(view));
  const sections = filled.map(({ name, meaning, columns }) => {
    const rows = columns.map(
      ({ name: column, type, meaning: about, isPayload }) =>
        `| \`${column}\` | ${type} | ${about}${isPayload === true ? " (payload)" : ""} |\n`,
    );
    return `\n### ${name}\n\n${meaning}\n\n| column | type | meaning |\n|---|---|---|\n${rows.join("")}`;
  });
  const empty = vqueueViews.map(({ name, meaning, columns }) => {
    const names = columns.map((column) => `\`${column.name}\``);
    return `| \`${name}\` | ${meaning} | ${names.join(" ")} |\n`;
  });
  const contents = filled.map(({ name, meaning }) => `| [${name}](#${name}) | ${meaning} |\n`);
  return `${HEADER}| view | rows |\n|---|---|\n${contents.join("")}${sections.join("")}${EMPTY_HEADER}${empty.join("")}`;
}
