/**
 * Finds out from the source text whether a call happens in a `catch` or `finally` block. A trial cannot see an error that the handler
 * catches, but it can see where the handler continues.
 */
import type { CallLabels, Trace } from "../replay/call-labels.ts";
import { LITERAL_OR_COMMENT } from "./source-text.ts";

const OPENING = /\b(?:(catch)\s*(?:\([^()]*\)\s*)?\{|(finally)\s*\{)$|\.(catch)\s*\($/;
/** Enough for `catch (error: unknown) {`. */
const OPENING_LENGTH_MAX = 80;

/** The innermost such block around the call or around one of its callers. */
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
