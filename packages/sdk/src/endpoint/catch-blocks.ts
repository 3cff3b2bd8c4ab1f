/**
 * Determines from the source whether a call occurs in a `catch` or `finally` block. A replay check cannot observe an error
 * that the handler catches, but it can observe where the handler continues.
 */
import type { CallLabels, Trace } from "../replay/call-labels.ts";
import { LITERAL_OR_COMMENT } from "./source-text.ts";

const OPENING = /\b(?:(catch)\s*(?:\([^()]*\)\s*)?\{|(finally)\s*\{)$|\.(catch)\s*\($/;
/** Long enough for `catch (error: unknown) {`. */
const OPENING_LENGTH_MAX = 80;

/** Returns the kind of the innermost `catch` or `finally` block that encloses the call or one of its callers. */
export function errorBlockOf(trace: Trace, labels: CallLabels): "catch" | "finally" | undefined {
  for (const text of labels.textsBefore(trace)) {
    const code = text.replaceAll(LITERAL_OR_COMMENT, " ");
    let depth = 0;
    for (let at = code.length - 1; at >= 0; at--) {
      const character = code.charAt(at);
      if (character === "}" || character === ")") depth += 1;
      else if (character !== "{" && character !== "(") continue;
      else if (depth > 0) depth -= 1;
      else {
        const opening = OPENING.exec(code.slice(Math.max(0, at - OPENING_LENGTH_MAX), at + 1));
        if (opening !== null) return opening[2] === undefined ? "catch" : "finally";
      }
    }
  }
  return undefined;
}
