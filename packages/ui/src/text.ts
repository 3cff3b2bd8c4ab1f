/** Formats text for terminals and web pages. Unlike the components, this module also runs on Node. */
export { toSingleLine, shellQuote, escapeLine, escapeLines } from "@holdfast/protocol";

export { COLUMN_GAP, tableLines, displayWidth, type TableCell } from "./text/table.ts";
