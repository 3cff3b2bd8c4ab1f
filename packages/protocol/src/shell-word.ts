import { shownLine } from "./shown-text.ts";

/** As a shell takes it. Characters that cannot be seen, or that turn the line round, are escapes, which bash and zsh read. */
export function shellWord(word: string): string {
  if (shownLine(word) !== word) return `$'${shownLine(word.replace(/[\\']/g, String.raw`\$&`))}'`;
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
