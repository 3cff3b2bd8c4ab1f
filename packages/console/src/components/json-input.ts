/** Parses JSON that the user has typed or edited. */
import { parseExactJson } from "@holdfast/protocol";

/** Parses the JSON without altering its numbers, or throws an error to show next to the field. */
export function parseJsonInput(text: string): unknown {
  try {
    return parseExactJson(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new Error('Invalid JSON. Strings need double quotes, as in "yes".', { cause });
  }
}
