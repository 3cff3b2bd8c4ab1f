import { shownLine } from "./shown-text.ts";

/**
 * Quotes a string as one shell argument. Invisible and bidirectional control characters become escapes that bash and zsh
 * understand.
 */
export function shellWord(word: string): string {
  if (shownLine(word) !== word) return `$'${shownLine(word.replace(/[\\']/g, String.raw`\$&`))}'`;
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
