import { shownLine } from "@holdfast/protocol";

import type { Screen } from "./progress-view.ts";
import type { Style } from "./style.ts";

const GAP = "  ";
/** No column gets narrower than this. */
const NARROWEST = 8;

/**
 * Aligned rows under their titles. On a terminal that is too narrow, the widest columns are cut; elsewhere nothing is, because programs
 * may read it.
 */
export function formatTable(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  { screen, style }: { readonly screen: Pick<Screen, "isTerminal" | "columns">; readonly style: Style },
): string {
  const cells = rows.map((row) => row.map(shownLine));
  const widths = titles.map((title, column) =>
    Math.max(title.length, ...cells.map((row) => (row[column] ?? "").length)),
  );
  if (screen.isTerminal) narrow(widths, screen.columns - 1);
  const line = (row: readonly string[]): string =>
    row
      .map((cell, column) => cut(cell, widths[column] ?? 0).padEnd(widths[column] ?? 0))
      .join(GAP)
      .trimEnd();
  return [style.dim(line(titles)), ...cells.map(line)].join("\n");
}

function narrow(widths: number[], columns: number): void {
  const width = (): number => widths.reduce((sum, each) => sum + each + GAP.length, -GAP.length);
  while (width() > columns) {
    const widest = widths.indexOf(Math.max(...widths));
    if ((widths[widest] ?? 0) <= NARROWEST) return;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
}

function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, width - 1)}…`;
}
