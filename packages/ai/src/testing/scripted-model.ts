/** A mock model whose responses a test writes as lists. */
import { MockLanguageModelV4 } from "ai/test";

import type { ModelParams, ModelPart, ModelResult } from "../model-call.ts";

/** A string is a token. A function is awaited, and can throw. */
export type ScriptedChunk = string | ModelPart | ((signal: AbortSignal) => unknown);

const USAGE = {
  inputTokens: { total: 3, noCache: 3, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 5, text: 5, reasoning: 0 },
};

export function toolCall(toolName: string, input: object = {}, toolCallId = toolName): ModelPart {
  return { type: "tool-call", toolCallId, toolName, input: JSON.stringify(input) };
}

export function finish(unified: ModelResult["finishReason"]["unified"], raw?: string): ModelPart {
  return { type: "finish", usage: USAGE, finishReason: { unified, raw } };
}

/** Never completes, and rejects when the signal aborts. */
export function hang(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}

/** The model gives the responses in order, one for each request. */
export function scriptedModel(...responses: ReadonlyArray<readonly ScriptedChunk[]>): MockLanguageModelV4 {
  let requests = 0;
  const next = ({ abortSignal }: ModelParams) =>
    partsOf(responses[requests++] ?? ["unexpected request"], abortSignal);
  return new MockLanguageModelV4({
    doStream: async (params) => ({
      stream: ReadableStream.from(next(params)),
      request: { body: params.prompt },
    }),
    doGenerate: async (params) => {
      const parts = await Array.fromAsync(next(params));
      const text = parts.map((part) => (part.type === "text-delta" ? part.delta : "")).join("");
      const content = [{ type: "text", text }, ...parts.filter(({ type }) => type === "tool-call")];
      const { finishReason } = parts.find(({ type }) => type === "finish");
      return { content, finishReason, usage: USAGE, warnings: [], request: { body: params.prompt } };
    },
  });
}

async function* partsOf(pieces: readonly ScriptedChunk[], signal: AbortSignal): AsyncGenerator<ModelPart> {
  const hasText = pieces.some((chunk) => typeof chunk === "string");
  if (hasText) yield { type: "text-start", id: "t" };
  for (const chunk of pieces) {
    if (typeof chunk === "function") await chunk(signal);
    else yield typeof chunk === "string" ? { type: "text-delta", id: "t", delta: chunk } : chunk;
  }
  if (hasText) yield { type: "text-end", id: "t" };
  if (pieces.some((chunk) => typeof chunk === "object" && chunk.type === "finish")) return;
  const hasCalls = pieces.some((chunk) => typeof chunk === "object" && chunk.type === "tool-call");
  yield {
    type: "finish",
    usage: USAGE,
    finishReason: { unified: hasCalls ? "tool-calls" : "stop", raw: "" },
  };
}
