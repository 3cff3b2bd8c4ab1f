/** Formats text for terminals and web pages. Unlike the components, this module also runs on Node. */
export { toSingleLine, shellQuote, escapeLine, escapeLines } from "@holdfast/protocol";

export { COLUMN_GAP, textTableLines, displayWidth, type TextTableCell } from "./text/table.ts";
