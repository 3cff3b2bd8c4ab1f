/** Formats text for terminals and web pages. Unlike the components, this module also runs on Node. */
export { inOneLine, shellWord, shownLine, shownLines } from "@holdfast/protocol";

export { COLUMN_GAP, tableLines, widthOf, type TableCell } from "./text/table.ts";
