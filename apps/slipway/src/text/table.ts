import { COLUMN_GAP, textTableLines } from "@holdfast/ui/text";

import type { CliScreen } from "./deploy-progress-display.ts";
import type { AnsiColors } from "./escape-for-terminal.ts";

/** The minimum width to which a column is truncated. */
const NARROWEST = 8;

/**
 * Formats aligned rows under their titles. On a narrow terminal, the widest columns are truncated. Other output is never
 * truncated, because programs may parse it.
 */
export function terminalTable(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  {
    screen,
    style,
  }: { readonly screen: Pick<CliScreen, "isTerminal" | "columns">; readonly style: AnsiColors },
): string {
  const columns = titles.map((title) => ({ title }));
  const width = screen.isTerminal ? screen.columns - 1 : Infinity;
  return textTableLines(columns, rows, {
    paint: (_, title) => style.dim(title),
    narrow: (widths) => narrow(widths, width),
  }).join("\n");
}

function narrow(widths: number[], columns: number): void {
  const width = (): number =>
    widths.reduce((sum, each) => sum + each + COLUMN_GAP.length, -COLUMN_GAP.length);
  while (width() > columns) {
    const widest = widths.indexOf(Math.max(...widths));
    if ((widths[widest] ?? 0) <= NARROWEST) return;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
}
