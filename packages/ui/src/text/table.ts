/** Formats aligned tables for terminals. */

import { escapeLine } from "@holdfast/protocol";

export const COLUMN_GAP = "  ";

export type TextTableCell<Style> = string | { readonly text: string; readonly style: Style };

type TableColumn = { readonly title: string; readonly align?: "right" };

type TableOptions<Style> = {
  /** Applies a style to text. Column titles use the style "dim". */
  readonly paint: (style: Style | "dim", text: string) => string;
  /** Receives the widths that the columns need and may reduce them in place. Text that no longer fits is truncated. */
  readonly narrow: (widths: number[]) => void;
};

/** Returns the title line and the rows, without trailing spaces. Control characters in cells are escaped. */
export function textTableLines<Style>(
  columns: readonly TableColumn[],
  rows: ReadonlyArray<ReadonlyArray<TextTableCell<Style>>>,
  { paint, narrow }: TableOptions<Style>,
): string[] {
  const titles = columns.map(({ title }) => ({ text: title, style: "dim" as const }));
  const cells = [titles, ...rows].map((row) =>
    columns.map((_, index) => {
      const cell = row[index] ?? "";
      return typeof cell === "string"
        ? { text: escapeLine(cell), style: undefined }
        : { ...cell, text: escapeLine(cell.text) };
    }),
  );
  const widths = columns.map((_, index) =>
    cells.reduce((widest, row) => Math.max(widest, displayWidth(row[index]?.text ?? "")), 0),
  );
  narrow(widths);
  return cells.map((row) => {
    const padded = row.map(({ text: whole, style }, index) => {
      const width = widths[index] ?? 0;
      const text = truncate(whole, width);
      const padding = " ".repeat(Math.max(0, width - displayWidth(text)));
      const painted = style === undefined ? text : paint(style, text);
      return columns[index]?.align === "right" ? padding + painted : painted + padding;
    });
    return padded.join(COLUMN_GAP).trimEnd();
  });
}

const WIDE =
  /\p{Emoji_Presentation}|[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]/u;
const ASCII_ONLY = /^[\u0020-\u007e]*$/;

/** The segmenter is created lazily, because creating it takes 20 ms and a server never needs it. */
let segmenter: Intl.Segmenter | undefined;

function graphemes(text: string): Intl.Segments {
  segmenter ??= new Intl.Segmenter();
  return segmenter.segment(text);
}

/** Returns the width of a string in terminal columns. The string must not contain control characters. */
export function displayWidth(text: string): number {
  if (ASCII_ONLY.test(text)) return text.length;
  let width = 0;
  for (const { segment } of graphemes(text)) width += WIDE.test(segment) ? 2 : 1;
  return width;
}

/** Truncates a string that is wider than `widthMax`, and ends it with "…". */
function truncate(text: string, widthMax: number): string {
  if (displayWidth(text) <= widthMax) return text;
  let result = "";
  let width = 1;
  for (const { segment } of graphemes(text)) {
    width += WIDE.test(segment) ? 2 : 1;
    if (width > widthMax) break;
    result += segment;
  }
  return `${result}…`;
}
