import { capitalize } from "@holdfast/protocol";

const NAME_IN_BACKTICKS = /\b(step|state|list|event|promise) `(.*?)`(?=[\s,.;:]|$)/gs;

/** Turns a clause from the server into a sentence. The server puts names in backticks, for terminals. */
export function restartSentence(clause: string): string {
  return capitalize(clause.replaceAll(NAME_IN_BACKTICKS, "$1 “$2”")).replace(/\.?$/, ".");
}

/** Omits the error's hint, which names CLI options. */
export function restartErrorText(error: unknown): string {
  return restartSentence(error instanceof Error ? error.message : String(error));
}
