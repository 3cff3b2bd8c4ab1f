/** Reports the settings of the AI SDK that the adapter does not support. */
import { UsageError } from "@holdfast/sdk";
import type { streamText, ToolSet } from "ai";

import { warnOnce } from "./warn.ts";

type Settings = Parameters<typeof streamText<ToolSet>>[0];
type Advice = Readonly<Record<string, string>>;

/** The settings that depend on unrecorded time, and their replacements. */
const REJECTED: Advice = {
  abortSignal: "Cancel the invocation instead",
  timeout: "Set a timeout in modelStep or toolSteps instead",
  streamRetries: "Set a retry policy in modelStep instead",
  experimental_transform: "Transform the text in a model middleware instead",
};

const USE_MIDDLEWARE = "The journal does not record this data. Read it in a model middleware instead";

/** The settings of the response of an ordinary chat route, and those that the history replaces. */
const IGNORED_IN_CHAT: Advice = {
  messages: "The history is the prompt. Change it in prepareStep instead",
  originalMessages: "The chat stores its own history",
  generateMessageId: "The chat generates the IDs of its answers",
  messageMetadata: "Answers have no metadata",
  redactToolErrors: "The browser receives the message of a tool's error. Catch the error in the tool instead",
  sendReasoning: "The browser receives all reasoning",
  sendSources: "The browser receives all sources",
  sendStart: "The browser receives the start of every answer",
  sendFinish: "The browser receives the end of every answer",
};

/** Throws for a setting that would break a replay, and warns about a setting that has no effect. */
export function checkAiCallSettings(settings: Settings): void {
  for (const [name, advice] of Object.entries(REJECTED))
    if (Reflect.get(settings, name) !== undefined)
      throw new UsageError(`The AI SDK setting ${name} cannot be replayed. ${advice}.`);
  if (settings.maxRetries !== undefined) warnIgnored("maxRetries", "Set a retry policy in modelStep instead");
  if (Reflect.get(settings, "includeRawChunks") === true) warnIgnored("includeRawChunks", USE_MIDDLEWARE);
  const include: unknown = settings.include ?? Reflect.get(settings, "experimental_include");
  for (const name of ["requestBody", "responseBody", "rawChunks"])
    if (Reflect.get(Object(include) as object, name) === true) warnIgnored(`include.${name}`, USE_MIDDLEWARE);
  if (Object.values(settings.tools ?? {}).some((tool) => tool.onInputDelta !== undefined))
    warnIgnored("onInputDelta", "Use the tool's onInputAvailable instead");
  if (Reflect.get(settings, "experimental_steering") !== undefined)
    warnOnce(
      'The AI SDK setting "experimental_steering" is not supported, because its messages are not recorded. Add messages in prepareStep instead.',
    );
}

export function checkChatSettings(settings: object): void {
  for (const [name, advice] of Object.entries(IGNORED_IN_CHAT))
    if (Reflect.get(settings, name) !== undefined) warnIgnored(name, advice);
}

function warnIgnored(name: string, advice: string): void {
  warnOnce(`Ignoring the AI SDK setting "${name}". ${advice}.`);
}
