import { escapeLine } from "@holdfast/protocol";
import { COLUMN_GAP, textTableLines, displayWidth, type TextTableCell } from "@holdfast/ui/text";

import { noColor, type Colorizer, type AnsiStyle } from "./colors.ts";

export type CliColumn = {
  readonly title: string;
  readonly align?: "right";
  /** True if the column is truncated when the terminal is too narrow. */
  readonly shrinks?: boolean;
};

export type CliCell = TextTableCell<AnsiStyle>;

export type CliTableOptions = {
  readonly paint?: Colorizer;
  /** The width of the terminal, or undefined if lines may have any length. */
  readonly width?: number | undefined;
};

const SHRUNK_MIN = 12;

/** Returns the lines of an aligned table: the titles, then the rows, without trailing spaces. */
export function formatCliTable(
  columns: readonly CliColumn[],
  rows: ReadonlyArray<readonly CliCell[]>,
  layout: CliTableOptions = {},
): string[] {
  const { paint = noColor, width = Infinity } = layout;
  return textTableLines<AnsiStyle>(columns, rows, {
    paint,
    narrow: (widths) => shrink(columns, widths, width),
  });
}

/** Returns "Name   value" lines with the values aligned. A value's continuation lines are indented to match its first line. */
export function formatNameValueLines(
  fields: ReadonlyArray<readonly [name: string, value: CliCell | undefined]>,
  layout: CliTableOptions = {},
): string[] {
  const paint = layout.paint ?? noColor;
  const visible = fields.filter((field): field is readonly [string, CliCell] => field[1] !== undefined);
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
function shrink(columns: readonly CliColumn[], widths: number[], total: number): void {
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
