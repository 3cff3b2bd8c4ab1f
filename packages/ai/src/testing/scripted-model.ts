/** A mock model whose responses a test writes as lists. */
import { MockLanguageModelV4 } from "ai/test";

import type { ModelParams, ModelPart, ModelResult } from "../model-call.ts";

/** A string is a token. A function is awaited, and can throw. */
export type Piece = string | ModelPart | ((signal: AbortSignal) => unknown);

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
export function scriptedModel(...responses: ReadonlyArray<readonly Piece[]>): MockLanguageModelV4 {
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

async function* partsOf(pieces: readonly Piece[], signal: AbortSignal): AsyncGenerator<ModelPart> {
  const hasText = pieces.some((piece) => typeof piece === "string");
  if (hasText) yield { type: "text-start", id: "t" };
  for (const piece of pieces) {
    if (typeof piece === "function") await piece(signal);
    else yield typeof piece === "string" ? { type: "text-delta", id: "t", delta: piece } : piece;
  }
  if (hasText) yield { type: "text-end", id: "t" };
  if (pieces.some((piece) => typeof piece === "object" && piece.type === "finish")) return;
  const hasCalls = pieces.some((piece) => typeof piece === "object" && piece.type === "tool-call");
  yield {
    type: "finish",
    usage: USAGE,
    finishReason: { unified: hasCalls ? "tool-calls" : "stop", raw: "" },
  };
}
