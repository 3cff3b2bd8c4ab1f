/** Keeps control sequences in user-supplied text, such as commit messages and error messages, from reaching terminals. */

import { escapeLines } from "@holdfast/ui/text";

/**
 * A placeholder for the escape character in Slipway's own sequences. It is random and never printed, so no input can contain
 * it.
 */
const OWN_ESCAPE = `<${crypto.getRandomValues(new BigUint64Array(2)).join("-")}>`;

/** Returns a control sequence that `printable` lets through. `parameters` is the part after "ESC [", such as "1m". */
export function controlSequence(parameters: string): string {
  return `${OWN_ESCAPE}[${parameters}`;
}

/**
 * Escapes every control character except line feeds, tabs and the sequences from `controlSequence`. Escaping does not change
 * the value of valid JSON.
 */
export function printable(text: string): string {
  return text.replaceAll(/[^\t]+/g, escapeLines).replaceAll(OWN_ESCAPE, "\u001B");
}
