import { escapeLine } from "@holdfast/protocol";
import { COLUMN_GAP, tableLines, displayWidth, type TableCell } from "@holdfast/ui/text";

import { noColor, type Paint, type TextStyle } from "./colors.ts";

export type Column = {
  readonly title: string;
  readonly align?: "right";
  /** True if the column is truncated when the terminal is too narrow. */
  readonly shrinks?: boolean;
};

export type Cell = TableCell<TextStyle>;

export type TableOptions = {
  readonly paint?: Paint;
  /** The width of the terminal, or undefined if lines may have any length. */
  readonly width?: number | undefined;
};

const SHRUNK_MIN = 12;

/** Returns the lines of an aligned table: the titles, then the rows, without trailing spaces. */
export function formatTable(
  columns: readonly Column[],
  rows: ReadonlyArray<readonly Cell[]>,
  layout: TableOptions = {},
): string[] {
  const { paint = noColor, width = Infinity } = layout;
  return tableLines<TextStyle>(columns, rows, { paint, narrow: (widths) => shrink(columns, widths, width) });
}

/** Returns "Name   value" lines with the values aligned. A value's continuation lines are indented to match its first line. */
export function formatFields(
  fields: ReadonlyArray<readonly [name: string, value: Cell | undefined]>,
  layout: TableOptions = {},
): string[] {
  const paint = layout.paint ?? noColor;
  const visible = fields.filter((field): field is readonly [string, Cell] => field[1] !== undefined);
  const width = Math.max(0, ...visible.map(([name]) => displayWidth(name)));
  return visible.flatMap(([name, value]) => {
    const [first = "", ...rest] = (typeof value === "string" ? value : value.text)
      .split("\n")
      .map(escapeLine);
    const lines = [first, ...rest].map((line) =>
      typeof value === "string" ? line : paint(value.style, line),
    );
    const margin = " ".repeat(width + COLUMN_GAP.length);
    return lines.map((line, index) =>
      index === 0 ? `${paint("dim", name)}${margin.slice(displayWidth(name))}${line}` : `${margin}${line}`,
    );
  });
}

/** Shrinks the columns to fit the terminal, starting with the rightmost, because the last columns matter least. */
function shrink(columns: readonly Column[], widths: number[], total: number): void {
  const used = widths.reduce((sum, width) => sum + width, COLUMN_GAP.length * (columns.length - 1));
  let excess = used - total;
  for (const [index, { shrinks }] of [...columns.entries()].toReversed()) {
    if (shrinks !== true || excess <= 0) continue;
    const width = widths[index] ?? 0;
    const next = Math.max(Math.min(width, SHRUNK_MIN), width - excess);
    widths[index] = next;
    excess -= width - next;
  }
}
