/** Converts the messages of a page to a submission. It runs in browsers, so it imports only types from the AI SDK. */
import type { ChatTransport, UIMessage } from "ai";

import {
  countMessageSteps,
  matchesStoredEntry,
  textLength,
  type ChatSubmission,
  type ToolResponse,
  type ToolResponses,
} from "./chat-protocol.ts";

/** In characters of JSON. Large results of the server's own tools must not make a message exceed the request limit. */
const RESULTS_LENGTH_MAX = 500_000;
/** Bounds the size of a request. The server needs only the newest IDs. */
const REMOVED_MAX = 1_000;

/** Sends only what is new. The server has the history. */
export function toSubmission(
  { trigger, messageId, messages }: Parameters<ChatTransport<UIMessage>["sendMessages"]>[0],
  unsentIds: ReadonlySet<string>,
  known: ReadonlyMap<string, readonly UIMessage[]>,
  isAttached: boolean,
): ChatSubmission {
  const message = messages.at(-1);
  if (message === undefined) throw new Error("The chat has no message to submit.");
  if (message.role !== "assistant") {
    const unsent = messages.slice(0, -1).filter(({ id }) => unsentIds.has(id));
    const shownIds = new Set(messages.map(({ id }) => id));
    const removedIds = [...known.keys()].filter((id) => !shownIds.has(id)).slice(-REMOVED_MAX);
    const [first = message] = messages;
    const content = {
      message,
      ...(unsent.length === 0 ? {} : { unsent }),
      ...(removedIds.length === 0 ? {} : { removedIds }),
      ...(first === message ? {} : { firstId: first.id }),
      ...lastToolResults(messages),
    };
    if (trigger === "submit-message" && messageId === undefined)
      return { id: `append:${message.id}`, type: "append", ...content };
    // An edit and a retry both pass a message ID. The server compares the message, but another tab may have edited its copy.
    const isRetry = known.get(message.id)?.some((each) => matchesStoredEntry(each, message)) === true;
    const type = trigger === "submit-message" ? "replace" : "regenerate";
    return { id: `${type}:${randomId()}`, type, isRetry, isAttached, ...content };
  }
  // The history rejects a second response. With a fixed ID, a rejected or stopped response would block the next one.
  return {
    id: `respond:${randomId()}`,
    type: "respond",
    textLength: textLength(message),
    ...toolResponses(message),
  };
}

/** Returns the tool results in the last step of the previous answer. The page may have added them without submitting them. */
function lastToolResults(messages: readonly UIMessage[]): { readonly results?: ToolResponses } {
  const response = messages.findLast(({ role }) => role === "assistant");
  if (response === undefined) return {};
  const all = toolResponses(response);
  const responses = all.responses.filter(({ approved }) => approved === undefined);
  const isSent = responses.length > 0 && JSON.stringify(responses).length <= RESULTS_LENGTH_MAX;
  return isSent ? { results: { ...all, responses } } : {};
}

function toolResponses(message: UIMessage): ToolResponses {
  const stepStart = message.parts.findLastIndex(({ type }) => type === "step-start");
  const responses = message.parts.slice(stepStart + 1).flatMap((part): ToolResponse[] => {
    if (!("toolCallId" in part)) return [];
    const { toolCallId, state, approval, output, errorText } = part;
    if (state === "approval-responded")
      return [{ toolCallId, approved: approval.approved, reason: approval.reason }];
    return state === "output-available" || state === "output-error"
      ? [{ toolCallId, output, errorText }]
      : [];
  });
  return { messageId: message.id, steps: countMessageSteps(message), responses };
}

/** Browsers provide `crypto.randomUUID` only in secure contexts. */
export function randomId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}
