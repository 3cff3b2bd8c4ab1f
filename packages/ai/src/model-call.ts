/** Calls a model inside a step, and reduces its response to the part that is recorded. */
import type { wrapLanguageModel } from "ai";

export type WrappedModel = ReturnType<typeof wrapLanguageModel>;
export type ModelParams = Parameters<WrappedModel["doStream"]>[0];
export type ModelResult = Awaited<ReturnType<WrappedModel["doGenerate"]>>;
export type ModelPart =
  Awaited<ReturnType<WrappedModel["doStream"]>>["stream"] extends ReadableStream<infer Part> ? Part : never;

/** Returns the response without the request and the raw body. */
export async function callModel(model: WrappedModel, params: ModelParams): Promise<ModelResult> {
  const { request: _request, response, ...result } = await model.doGenerate(params);
  checkFinished(result.finishReason.unified);
  const { body: _body, headers: _headers, ...metadata } = response ?? {};
  return { ...result, response: { ...metadata, timestamp: metadata.timestamp ?? new Date() } };
}

/** Reads a streamed response into `parts`, and passes each part to `onPart` when it arrives. */
export async function streamModel(
  model: WrappedModel,
  params: ModelParams & { readonly abortSignal: AbortSignal },
  parts: ModelPart[],
  onPart: (part: ModelPart) => void,
): Promise<ModelPart[]> {
  const signal = params.abortSignal;
  const write = (part: ModelPart): void => {
    if (part.type === "error") throw part.error;
    if (signal.aborted || part.type === "raw" || part.type === "ping") return;
    onPart(part);
    if (part.type !== "tool-input-delta") mergeDeltas(parts, part);
  };
  const response = await model.doStream(params);
  await response.stream.pipeTo(new WritableStream({ write }), { signal });
  const reason = parts.findLast((part) => part.type === "finish")?.finishReason;
  // Older provider packages report "other" without a raw reason if the provider's finish event never arrives.
  const isMissing = reason === undefined || (reason.unified === "other" && reason.raw === undefined);
  checkFinished(isMissing ? "interrupted" : reason.unified);
  // Without a recorded timestamp, the AI SDK reads the clock in every replay.
  if (!parts.some((part) => part.type === "response-metadata" && part.timestamp !== undefined))
    parts.splice(-1, 0, { type: "response-metadata", timestamp: new Date() });
  return parts;
}

/** The reasons "length" and "content-filter" are results, because a retry would reach the same limit. */
function checkFinished(reason: ModelResult["finishReason"]["unified"]): void {
  if (reason === "interrupted") throw new Error("the response ended before it was complete");
  if (reason === "error") throw new Error("the model stopped because of an error");
}

/** Joins consecutive deltas, so that the size of a recorded response does not depend on its number of tokens. */
function mergeDeltas(parts: ModelPart[], part: ModelPart): void {
  const last = parts.at(-1);
  const isDelta = part.type === "text-delta" || part.type === "reasoning-delta";
  if (isDelta && last?.type === part.type && last.id === part.id) {
    last.delta += part.delta;
    if (part.providerMetadata !== undefined) last.providerMetadata = part.providerMetadata;
  } else parts.push({ ...part });
}
