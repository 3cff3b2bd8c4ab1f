/** Keeps a message within the size limit of a list item. */
import { TerminalError } from "@holdfast/sdk";
import type { UIMessage } from "ai";

/** The limit is 8 MiB. The margin covers the encoding of the item. */
const BYTES_MAX = 8 * 1024 * 1024 - 64 * 1024;

/** The fields that can be large, and their replacements. */
const OMITTED = {
  output: "The tool call completed, but its output was too large to store.",
  input: { omitted: "The input was too large to store." },
  errorText: "The tool call failed, and its error was too large to store.",
  text: "This text was too large to store.",
  url: "data:,",
} as const;

export const CHAT_TOO_LARGE_CODE = "chat-answer-too-large";

export function checkChatMessageSize(message: UIMessage): void {
  if (byteSize(message) <= BYTES_MAX) return;
  throw new TerminalError("The answer exceeds 8 MiB. Ask for less data, or make the tools return less.", {
    code: CHAT_TOO_LARGE_CODE,
    status: 413,
  });
}

/** Replaces the largest fields of message parts or chunks with a note, until the rest can be stored. */
export function truncateChatMessageParts<Part extends object>(parts: readonly Part[]): Part[] {
  const result = [...parts];
  let excess = byteSize(parts) - BYTES_MAX;
  if (excess <= 0) return result;
  const fields = parts.flatMap((part, index) =>
    Object.entries(OMITTED).map(([name, note]) => {
      const saved = byteSize(Reflect.get(part, name) ?? null) - byteSize(note);
      return { index, replacement: { [name]: note }, saved };
    }),
  );
  for (const { index, replacement, saved } of fields.toSorted((a, b) => b.saved - a.saved)) {
    if (excess <= 0 || saved <= 0) break;
    result[index] = { ...result[index], ...replacement } as Part;
    excess -= saved;
  }
  return result;
}

function byteSize(value: unknown): number {
  return new TextEncoder().encode(JSON.stringify(value)).length;
}
