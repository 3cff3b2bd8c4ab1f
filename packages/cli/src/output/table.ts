import { shownLine } from "@holdfast/protocol";
import { COLUMN_GAP, tableLines, widthOf, type TableCell } from "@holdfast/ui/text";

import { plain, type Paint, type Style } from "./paint.ts";

export type Column = {
  readonly title: string;
  readonly align?: "right";
  /** True if the column is truncated when the terminal is too narrow. */
  readonly shrinks?: boolean;
};

export type Cell = TableCell<Style>;

export type TableLook = {
  readonly paint?: Paint;
  /** The width of the terminal, or undefined if lines may have any length. */
  readonly width?: number | undefined;
};

const SHRUNK_MIN = 12;

/** Returns the lines of an aligned table: the titles, then the rows, without trailing spaces. */
export function formatTable(
  columns: readonly Column[],
  rows: ReadonlyArray<readonly Cell[]>,
  look: TableLook = {},
): string[] {
  const { paint = plain, width = Infinity } = look;
  return tableLines<Style>(columns, rows, { paint, narrow: (widths) => shrink(columns, widths, width) });
}

/** Returns "Name   value" lines with the values aligned. A value's continuation lines are indented to match its first line. */
export function formatFields(
  fields: ReadonlyArray<readonly [name: string, value: Cell | undefined]>,
  look: TableLook = {},
): string[] {
  const paint = look.paint ?? plain;
  const shown = fields.filter((field): field is readonly [string, Cell] => field[1] !== undefined);
  const width = Math.max(0, ...shown.map(([name]) => widthOf(name)));
  return shown.flatMap(([name, value]) => {
    const [first = "", ...rest] = (typeof value === "string" ? value : value.text).split("\n").map(shownLine);
    const lines = [first, ...rest].map((line) =>
      typeof value === "string" ? line : paint(value.style, line),
    );
    const margin = " ".repeat(width + COLUMN_GAP.length);
    return lines.map((line, index) =>
      index === 0 ? `${paint("dim", name)}${margin.slice(widthOf(name))}${line}` : `${margin}${line}`,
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
