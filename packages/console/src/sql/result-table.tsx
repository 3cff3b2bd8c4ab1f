/** The table of query results. Only the visible rows are rendered, so it stays fast with 100,000 rows. */
import type { QueryResponse } from "@holdfast/client";
import { formatQueryValue, escapeLine } from "@holdfast/protocol";
import { hrefTo } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

const ROW_PX = 30;
/** The number of extra rows rendered above and below the visible ones. */
const SPARE = 20;
const SEEN_FIRST = 40;
/** The number of rows sampled to size a column, and the width bounds in characters. */
const MEASURED = 200;
const WIDTH_MIN = 6;
const WIDTH_MAX = 60;
const INVOCATION_ID = /^inv_\w{20,}$/;

export function ResultTable({ response }: { readonly response: QueryResponse }): JSX.Element {
  const { columns, rows } = response;
  const [seen, setSeen] = useState({ from: 0, to: SEEN_FIRST });
  const from = Math.max(0, Math.min(seen.from, rows.length) - SPARE);
  const to = Math.min(rows.length, seen.to + SPARE);
  const updateViewport = ({ scrollTop, clientHeight }: HTMLElement): void => {
    const first = Math.floor(scrollTop / ROW_PX);
    const last = Math.ceil((scrollTop + clientHeight) / ROW_PX);
    if (first < from || last > to || (first - SPARE > from && last + SPARE < to))
      setSeen({ from: first, to: last });
  };
  const isNumber = columns.map((_, index) => rows.every((row) => typeof (row[index] ?? 0) === "number"));
  const widths = columns.map((name, index) => {
    const lengths = rows.slice(0, MEASURED).map((row) => formatQueryValue(row[index] ?? null).length);
    return Math.min(WIDTH_MAX, Math.max(WIDTH_MIN, name.length, ...lengths)) + 4;
  });
  return (
    // `tabIndex` makes the region scrollable by keyboard.
    <div
      class="result"
      tabIndex={0}
      role="region"
      aria-label="Result"
      onScroll={(event) => updateViewport(event.currentTarget)}
    >
      <table
        aria-rowcount={rows.length + 1}
        style={{ width: `${widths.reduce((sum, width) => sum + width, 0)}ch` }}
      >
        <colgroup>
          {widths.map((width, index) => (
            <col key={index} style={{ width: `${width}ch` }} />
          ))}
        </colgroup>
        <thead>
          <tr aria-rowindex={1}>
            {columns.map((name, index) => (
              <th key={index} class={isNumber[index] === true ? "number" : undefined}>
                {escapeLine(name)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {from > 0 && <tr aria-hidden="true" style={{ height: `${from * ROW_PX}px` }} />}
          {rows.slice(from, to).map((row, index) => (
            <tr key={from + index} aria-rowindex={from + index + 2}>
              {columns.map((_, column) => (
                <td key={column} class={isNumber[column] === true ? "number" : undefined}>
                  <Cell text={formatQueryValue(row[column] ?? null)} />
                </td>
              ))}
            </tr>
          ))}
          {to < rows.length && (
            <tr aria-hidden="true" style={{ height: `${(rows.length - to) * ROW_PX}px` }} />
          )}
        </tbody>
      </table>
    </div>
  );
}

/** The maximum number of characters in a cell and its tooltip. Downloads contain the full text. */
const TITLE_MAX = 2_000;

function Cell({ text }: { readonly text: string }): JSX.Element {
  if (INVOCATION_ID.test(text)) return <a href={hrefTo(["invocations", text])}>{text}</a>;
  const formatted = escapeLine(text.slice(0, TITLE_MAX));
  return <bdi title={formatted.length > WIDTH_MIN ? formatted : undefined}>{formatted}</bdi>;
}
