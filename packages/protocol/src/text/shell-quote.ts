import { escapeLine } from "./format-text.ts";

/**
 * Quotes a string as one shell argument. Invisible and bidirectional control characters become escapes that bash and zsh
 * understand.
 */
export function shellQuote(word: string): string {
  if (escapeLine(word) !== word) return `$'${escapeLine(word.replace(/[\\']/g, String.raw`\$&`))}'`;
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** Formats a `holdfast` command that can be pasted into a shell. */
export function cliCommandText(...args: readonly string[]): string {
  return ["holdfast", ...args].map(shellQuote).join(" ");
}
