/**
 * Writes one answer to the stream of a chat, and builds its message for the history.
 *
 * Tokens are written inside the model step, and a model step is the only step that writes. A withdrawn execution is therefore
 * always the last step of the message, which is what the `reset-step` chunk removes.
 *
 * Other chunks are journal commands, so their order must not depend on how the AI SDK's streams interleave. They wait in
 * `#pending` until a step starts or settles.
 */
import { CancelledError, type Context, type StepContext, type StreamWriter } from "@holdfast/sdk";
import {
  isToolUIPart,
  readUIMessageStream,
  toUIMessageChunk,
  type TextStreamPart,
  type ToolSet,
  type UIMessage,
  type UIMessageChunk,
} from "ai";

import type { Observer, ToolCall } from "./durable.ts";
import { closeTools } from "./history.ts";
import type { ModelPart } from "./model-call.ts";
import type { Item } from "./wire.ts";

/** A character needs at most 6 bytes in an item, which can have 1 MiB. */
const FRAGMENT_LENGTH = 128 * 1024;
const TOKEN = /^(text|reasoning)-(start|delta|end)$/;
/** The chunks that are written when a model step starts or while it runs. */
const WRITTEN_EARLY = /^(start|start-step|(text|reasoning|tool-input)-(start|delta|end))$/;

export class Answer implements Observer {
  readonly #ctx: Context;
  readonly #stream: string;
  readonly #tools: ToolSet;
  /** The message before this invocation. */
  readonly #base: UIMessage;
  readonly #chunks: UIMessageChunk[] = [];
  #pending: UIMessageChunk[] = [];
  /** The type and call ID of the chunks that `beforeTool` and `afterTool` have written since the last model step. */
  readonly #written = new Set<string>();
  #hasCalledModel = false;
  #isInModelStep = false;
  #execution: { readonly signal: AbortSignal; readonly parts: readonly ModelPart[] } | undefined;

  constructor(ctx: Context, stream: string, tools: ToolSet, base: UIMessage) {
    this.#ctx = ctx;
    this.#stream = stream;
    this.#tools = tools;
    this.#base = base;
    this.#write({ type: "start", messageId: base.id });
  }

  beforeModel(): void {
    this.#flush();
    this.#written.clear();
    this.#write({ type: "start-step" });
    this.#hasCalledModel = this.#isInModelStep = true;
    this.#execution = undefined;
  }

  execution(step: StepContext, parts: readonly ModelPart[]): (part: ModelPart) => void {
    this.#execution = { signal: step.signal, parts };
    const writer = step.stream<Item>(this.#stream);
    const calls = new Set<string>();
    let textId: string | undefined;
    return (part) => {
      if (part.type === "text-start") textId = part.id;
      if (part.type === "text-delta" && part.id === textId && part.delta.length < FRAGMENT_LENGTH)
        writer.write(part.delta);
      else if (part.type === "tool-input-delta")
        write(writer, { type: part.type, toolCallId: part.id, inputTextDelta: part.delta });
      else if (part.type === "tool-input-start" || part.type === "tool-call") {
        // Starting the part here keeps it in its place between the text parts.
        const id = part.type === "tool-call" ? part.toolCallId : part.id;
        if (!calls.has(id)) write(writer, this.#chunkOf({ ...part, type: "tool-input-start", id }));
        calls.add(id);
      } else write(writer, tokenChunk(part));
    };
  }

  beforeTool(call: ToolCall): void {
    // The browser already has the input of a call that was approved after an earlier invocation.
    if (this.#hasCalledModel) this.#writeTool({ type: "tool-call", ...call });
  }

  afterTool(part: TextStreamPart<ToolSet>): void {
    this.#flush();
    this.#writeTool(part);
  }

  part(part: TextStreamPart<ToolSet>): void {
    if (part.type === "start-step") this.#isInModelStep = false;
    // `interrupt` closes a cancelled call, whose outcome is unknown.
    if (part.type === "tool-error" && part.error instanceof CancelledError) return;
    const chunk = this.#chunkOf(part);
    if (chunk === undefined) return;
    this.#chunks.push(chunk);
    if (!WRITTEN_EARLY.test(chunk.type)) this.#pending.push(chunk);
  }

  /** Returns the message of an answer that is complete, or that is waiting for the user. */
  finish(): Promise<UIMessage> {
    this.#flush();
    return this.#message();
  }

  /** Returns the message of an answer that was stopped or has failed. */
  async interrupt(error: unknown): Promise<UIMessage> {
    this.#flush();
    const isStopped = error instanceof CancelledError;
    if (isStopped && this.#isInModelStep) {
      // The interrupted step has no result, so another step records its text. The browser then shows exactly that text.
      const kept = await this.#ctx.run("keep partial answer", () => this.#partial());
      for (const chunk of [{ type: "reset-step" } as const, ...kept]) this.#write(chunk);
      this.#chunks.push({ type: "start-step" }, ...kept);
    }
    const message = await this.#message();
    const closed = closeTools(message, `The answer ${isStopped ? "was stopped" : "failed"}.`);
    for (const [index, part] of closed.parts.entries())
      if (part !== message.parts[index] && isToolUIPart(part) && part.state === "output-error")
        this.#write({ type: "tool-output-error", toolCallId: part.toolCallId, errorText: part.errorText });
    return closed;
  }

  #partial(): Array<NonNullable<ReturnType<typeof tokenChunk>>> {
    if (!(this.#execution?.signal.reason instanceof CancelledError)) return [];
    const chunks = this.#execution.parts.flatMap((part) => tokenChunk(part) ?? []);
    const ends = chunks.flatMap(({ type, id }) => {
      const end =
        type === "text-start" ? "text-end" : type === "reasoning-start" ? "reasoning-end" : undefined;
      if (end === undefined || chunks.some((chunk) => chunk.type === end && chunk.id === id)) return [];
      return [{ type: end, id } as const];
    });
    return [...chunks, ...ends];
  }

  async #message(): Promise<UIMessage> {
    const start = (controller: ReadableStreamDefaultController<UIMessageChunk>): void => {
      for (const chunk of this.#chunks) controller.enqueue(chunk);
      controller.close();
    };
    let message = structuredClone(this.#base);
    const stream = new ReadableStream({ start });
    for await (message of readUIMessageStream({ message, stream, terminateOnError: true }));
    // The browser receives JSON, and the list cache shares only plain values.
    return JSON.parse(JSON.stringify(message)) as UIMessage;
  }

  #chunkOf(part: TextStreamPart<ToolSet>): UIMessageChunk | undefined {
    return toUIMessageChunk(part, { tools: this.#tools, sendSources: true });
  }

  #writeTool(part: TextStreamPart<ToolSet>): void {
    const chunk = this.#chunkOf(part);
    if (chunk !== undefined) this.#written.add(keyOf(chunk));
    this.#write(chunk);
  }

  #flush(): void {
    for (const chunk of this.#pending) if (!this.#written.has(keyOf(chunk))) this.#write(chunk);
    this.#pending = [];
  }

  #write(chunk: UIMessageChunk | undefined): void {
    write(this.#ctx.stream(this.#stream), chunk);
  }
}

function keyOf(chunk: UIMessageChunk): string {
  return "toolCallId" in chunk ? `${chunk.type} ${chunk.toolCallId}` : "";
}

type TokenChunk =
  | { readonly type: `${"text" | "reasoning"}-${"start" | "end"}`; readonly id: string }
  | { readonly type: `${"text" | "reasoning"}-delta`; readonly id: string; readonly delta: string };

/** Omits the provider's metadata, which only the history needs. */
function tokenChunk(part: ModelPart): TokenChunk | undefined {
  if (!TOKEN.test(part.type)) return undefined;
  const { providerMetadata: _metadata, ...chunk } = part as TokenChunk & {
    readonly providerMetadata?: unknown;
  };
  return chunk;
}

function write(writer: StreamWriter<Item>, chunk: UIMessageChunk | undefined): void {
  if (chunk === undefined) return;
  const json = JSON.stringify(chunk);
  if (json.length <= FRAGMENT_LENGTH) return writer.write(JSON.parse(json) as Item);
  for (let end = FRAGMENT_LENGTH; end - FRAGMENT_LENGTH < json.length; end += FRAGMENT_LENGTH)
    writer.write({
      type: "fragment",
      json: json.slice(end - FRAGMENT_LENGTH, end),
      isLast: end >= json.length,
    });
}
