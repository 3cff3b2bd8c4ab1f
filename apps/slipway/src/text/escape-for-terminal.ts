/** Keeps control sequences in user-supplied text, such as commit messages and error messages, from reaching terminals. */

import { escapeLines } from "@holdfast/ui/text";

/**
 * A placeholder for the escape character in Slipway's own sequences. It is random and never printed, so no input can contain
 * it.
 */
const OWN_ESCAPE = `<${crypto.getRandomValues(new BigUint64Array(2)).join("-")}>`;

/** Returns a control sequence that `escapeForTerminal` lets through. `parameters` is the part after "ESC [", such as "1m". */
export function trustedAnsiSequence(parameters: string): string {
  return `${OWN_ESCAPE}[${parameters}`;
}

/**
 * Escapes every control character except line feeds, tabs and the sequences from `trustedAnsiSequence`. Escaping does not change
 * the value of valid JSON.
 */
export function escapeForTerminal(text: string): string {
  return text.replaceAll(/[^\t]+/g, escapeLines).replaceAll(OWN_ESCAPE, "\u001B");
}

/**
 * Applies terminal colors, or leaves text unchanged if the output does not support colors. Styled text must pass through
 * `escapeForTerminal`.
 */
export interface AnsiColors {
  readonly bold: (text: string) => string;
  readonly dim: (text: string) => string;
  readonly green: (text: string) => string;
  readonly red: (text: string) => string;
  readonly cyan: (text: string) => string;
}

export function ansiColors(hasColours: boolean): AnsiColors {
  const code = (number: number) => (text: string) =>
    hasColours && text !== "" ? trustedAnsiSequence(`${number}m`) + text + trustedAnsiSequence("0m") : text;
  return { bold: code(1), dim: code(2), green: code(32), red: code(31), cyan: code(36) };
}
