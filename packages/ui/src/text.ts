/** Formats text for terminals and pages. Unlike the components, it also runs on Node. */
export { inOneLine, shellWord, shownLine, shownLines } from "@holdfast/protocol";

export { COLUMN_GAP, tableLines, widthOf, type TableCell } from "./text/table.ts";
