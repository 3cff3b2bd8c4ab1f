/**
 * The SQL page, which runs a SELECT over the engine's data. It shows an input field, the available views, and the result
 * table.
 */
import type { AdminClient, QueryResponse } from "@holdfast/client";
import { countNoun, toCsv, QUERY_EXAMPLES, rowsAsObjects, escapeLines } from "@holdfast/protocol";
import { errorText, navigate } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";

import { ConsolePage } from "../components/page-layout.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import type { AutocompleteSchema } from "./autocomplete.ts";
import { ResultTable } from "./result-table.tsx";
import { SqlEditor } from "./sql-editor.tsx";

const PATH = ["sql"];
const FIRST = QUERY_EXAMPLES[0]?.sql ?? "";

export function SqlPage({ query }: { readonly query: Readonly<Record<string, string>> }): JSX.Element {
  const { admin } = useSession();
  const { q: requested } = query;
  const [text, setText] = useState(requested ?? FIRST);
  const schema = useFetch(() => fetchSchema(admin), []);
  const result = useFetch(
    async () =>
      requested === undefined ? undefined : { ...(await admin.query({ query: requested })), requested },
    [requested],
  );
  useEffect(() => {
    if (requested !== undefined) setText(requested);
  }, [requested]);
  // The query is stored in the URL so that it can be shared. Running the same query again does not change the URL, so it
  // needs a refetch.
  const run = (sql: string): void => {
    if (sql.trim() === "") return;
    if (sql === requested) result.refetch();
    else navigate(PATH, { q: sql });
  };
  const statement = requested ?? text;
  return (
    <ConsolePage
      title="SQL"
      summary={summarize(result.value, result.error, requested, result.isSlow)}
      commands={{ cli: ["sql", statement], path: "/query", body: { query: statement } }}
    >
      <div class="sql">
        <SqlEditor text={text} schema={schema.value ?? []} onChange={setText} onRun={run} />
        <Examples onChoose={run} />
        {result.error !== undefined && <ErrorAlert text={errorText(result.error)} />}
        {result.error === undefined && result.value !== undefined && <QueryResult response={result.value} />}
        <SchemaList schema={schema.value ?? []} error={schema.error} />
      </div>
    </ConsolePage>
  );
}

function summarize(
  value: QueryResponse | undefined,
  error: unknown,
  requested: string | undefined,
  isSlow: boolean,
): string {
  if (requested === undefined) return "Query invocations, journals and state with SELECT statements.";
  if (isSlow) return "Running query…";
  if (error !== undefined) return "Query failed";
  if (value === undefined) return "Query invocations, journals and state with SELECT statements.";
  return countNoun(value.rows.length, "row");
}

async function fetchSchema(admin: AdminClient): Promise<AutocompleteSchema> {
  const { rows } = await admin.query({
    query: `SELECT table_name, column_name, description FROM information_schema.columns ORDER BY table_name, ordinal_position`,
  });
  const views = Map.groupBy(rows, ([view]) => String(view));
  return [...views].map(([name, columns]) => ({
    name,
    columns: columns.map(([, column, meaning]) => ({ name: String(column), meaning: String(meaning) })),
  }));
}

function Examples({ onChoose }: { readonly onChoose: (sql: string) => void }): JSX.Element {
  return (
    <details class="examples">
      <summary>Examples</summary>
      <ul>
        {QUERY_EXAMPLES.map(({ title, sql }) => (
          <li key={title}>
            <button onClick={() => onChoose(sql)}>{title}</button>
          </li>
        ))}
      </ul>
    </details>
  );
}

function QueryResult({ response }: { readonly response: QueryResponse }): JSX.Element {
  return (
    <>
      {response.rows.length > 0 && <ResultTable response={response} />}
      <p class="pages">
        <Download
          name="result.csv"
          type="text/csv"
          of={response}
          make={(all) => [...toCsv(all)].join("\r\n")}
        />
        <Download
          name="result.json"
          type="application/json"
          of={response}
          make={(all) => escapeLines(JSON.stringify([...rowsAsObjects(all)], null, 2))}
        />
      </p>
    </>
  );
}

type DownloadProps = {
  readonly name: string;
  readonly type: string;
  readonly of: QueryResponse;
  readonly make: (response: QueryResponse) => string;
};

function Download({ name, type, of, make }: DownloadProps): JSX.Element {
  const url = useMemo(() => URL.createObjectURL(new Blob([make(of)], { type })), [of]);
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  return (
    <a href={url} download={name}>
      Download {name.split(".")[1]?.toUpperCase()}
    </a>
  );
}

function SchemaList({
  schema,
  error,
}: {
  readonly schema: AutocompleteSchema;
  readonly error: unknown;
}): JSX.Element {
  return (
    <section class="card schema" aria-label="Available views">
      <h2>Views</h2>
      {schema.length === 0 && <span class="soft">{error === undefined ? "Loading…" : errorText(error)}</span>}
      {schema.map(({ name, columns }) => (
        <details key={name}>
          <summary>
            <code>{name}</code>
          </summary>
          <dl>
            {columns.map((column) => (
              <div key={column.name}>
                <dt>
                  <code>{column.name}</code>
                </dt>
                <dd>{column.meaning}</dd>
              </div>
            ))}
          </dl>
        </details>
      ))}
    </section>
  );
}
