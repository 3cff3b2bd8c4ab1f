import { TerminalError } from "@holdfast/sdk";

import type { ChatRouteRequest, ChatSubmission } from "./chat-protocol.ts";

type Fields = Readonly<Record<string, unknown>>;

const ID = /^[\x21-\x7e]{1,200}$/;

export function parseChatRouteRequest(body: unknown): ChatRouteRequest & { readonly chatId: string } {
  const action = fields(body, "The request");
  checkId(action["chatId"], "chatId");
  const { type, submission, after } = action;
  if (type === "submit" || type === "queued") parseChatSubmission(submission);
  else if (type === "stop") checkId(action["id"], "id");
  else if (type === "follow") {
    checkId(action["invocationId"], "invocationId");
    if (after !== undefined) checkId(after, "after");
  } else check(type === "messages" || type === "latest", "The request has an unknown type");
  return body as ChatRouteRequest & { readonly chatId: string };
}

export function parseChatSubmission(value: unknown): ChatSubmission {
  const {
    id,
    type,
    message,
    unsent = [],
    results,
    removedIds = [],
    hiddenIds = [],
  } = fields(value, "The submission");
  check(typeof id === "string" && /^[\x21-\x7e]{1,300}$/.test(id), "The submission has an invalid ID");
  check(Array.isArray(hiddenIds), "hiddenIds must be an array");
  if (type === "respond") readResponses(value);
  else {
    if (results !== undefined) readResponses(results);
    check(
      type === "append" || type === "replace" || type === "regenerate",
      "The submission has an unknown type",
    );
    check(Array.isArray(removedIds), "removedIds must be an array");
    check(Array.isArray(unsent), "unsent must be an array");
    for (const each of [...(unsent as unknown[]), message]) readMessage(fields(each, "The message"));
  }
  return value as ChatSubmission;
}

function readResponses(value: unknown): void {
  const { messageId, steps, responses } = fields(value, "The tool responses");
  checkId(messageId, "messageId");
  check(Number.isSafeInteger(steps), "steps must be an integer");
  check(Array.isArray(responses), "responses must be an array");
  for (const response of responses) {
    const { toolCallId, approved = false, reason = "", errorText = "" } = fields(response, "A tool response");
    const isValid = [toolCallId, reason, errorText].every((text) => typeof text === "string");
    check(isValid && typeof approved === "boolean", "A tool response has a field of the wrong type");
  }
}

function readMessage({ id, role, parts }: Fields): void {
  checkId(id, "The message ID");
  check(role === "user", 'A submitted message must have the role "user"');
  check(Array.isArray(parts) && parts.length > 0, "The message must have at least one part");
  for (const part of parts) {
    const { type, text, url, mediaType, filename = "", ...others } = fields(part, "A message part");
    // The AI SDK would download other URLs outside a step, from an address that the user chose.
    const isData = typeof url === "string" && /^data:[^,]*;base64,[A-Za-z0-9+/]*={0,2}$/.test(url);
    const isFile = type === "file" && isData && typeof mediaType === "string" && typeof filename === "string";
    check(
      isFile || (type === "text" && typeof text === "string"),
      "A part must be text, or a file with a base64 data URL",
    );
    check(
      !("providerMetadata" in others || "providerReference" in others),
      "A part must not have provider fields",
    );
  }
}

function fields(value: unknown, what: string): Fields {
  check(typeof value === "object" && value !== null, `${what} must be an object`);
  return value as Fields;
}

function checkId(value: unknown, what: string): void {
  check(typeof value === "string" && ID.test(value), `${what} must have 1 to 200 visible ASCII characters`);
}

function check(condition: boolean, message: string): asserts condition {
  if (!condition) throw new TerminalError(`${message}.`, { code: "chat-request-invalid", status: 400 });
}
