/** Compares the messages that a page shows with stored ones. It runs in browsers, so it imports only types from the AI SDK. */
import type { UIMessage } from "ai";

import { countMessageSteps } from "./chat-protocol.ts";

/** Ignores metadata, which a page may add for its own use. */
export function isSameUserMessage(visible: UIMessage | undefined, other: UIMessage | undefined): boolean {
  return (
    visible !== undefined &&
    visible.id === other?.id &&
    JSON.stringify(visible.parts) === JSON.stringify(other.parts)
  );
}

/**
 * True if a page shows everything that a stored answer has. The page can be ahead, because it adds decisions and tool results
 * before it submits them. Showing such an answer again would discard them, and would run the browser's tools again.
 */
export function showsFullResponse(visible: UIMessage | undefined, stored: UIMessage): boolean {
  if (visible?.id !== stored.id || countMessageSteps(visible) !== countMessageSteps(stored)) return false;
  // The stream delivers sources, files and custom parts after their step is recorded, so their positions differ on the page.
  const contentOf = ({ parts }: UIMessage): UIMessage["parts"] => {
    const groupOf = (part: UIMessage["parts"][number]): string =>
      "text" in part || "toolCallId" in part ? "" : part.type;
    return parts
      .filter(({ type }) => type !== "step-start")
      .toSorted((a, b) => groupOf(a).localeCompare(groupOf(b)));
  };
  const [own, parts] = [contentOf(visible), contentOf(stored)];
  const shows = (part: UIMessage["parts"][number], index: number): boolean => {
    const other = own[index];
    if (other?.type !== part.type) return false;
    if ("text" in part && "text" in other) return other.text === part.text;
    if (!("toolCallId" in part && "toolCallId" in other) || other.state === part.state) return true;
    if (part.state === "approval-requested") return other.state === "approval-responded";
    return part.state === "input-available" && other.state.startsWith("output-");
  };
  return own.length === parts.length && parts.every(shows);
}
