/**
 * Writes one answer to the stream of a chat, and builds its message for the history.
 *
 * Tokens are written inside the model step, and a model step is the only step that writes. A withdrawn execution is therefore
 * always the last step of the message, which is what the `reset-step` chunk removes.
 *
 * Other chunks are journal commands, so their order must not depend on how the AI SDK's streams interleave. They wait in
 * `#pending` until a step starts or settles.
 */
import { CancelledError, type ObjectContext, type StepContext, type StreamWriter } from "@holdfast/sdk";
import {
  isToolUIPart,
  toUIMessageChunk,
  type TextStreamPart,
  type ToolSet,
  type UIMessage,
  type UIMessageChunk,
} from "ai";

import { failOpenToolCalls } from "./chat-history.ts";
import type { ChatStreamItem } from "./chat-protocol.ts";
import { applyUiChunks, CHAT_TOOL_CALLS_KEY } from "./chat-state.ts";
import type { ModelCallObserver, ToolCall } from "./durable-call.ts";
import { truncateChatMessageParts } from "./message-size.ts";
import type { ModelPart } from "./model-call.ts";
import { toJsonValue } from "./tool-output.ts";

/** A character needs at most 6 bytes in an item, which can have 1 MiB. */
const FRAGMENT_LENGTH = 128 * 1024;
const TOKEN = /^(text|reasoning)-(start|delta|end)$/;
/** The chunks that are written when a model step starts or while it runs. */
const WRITTEN_EARLY = /^(start|start-step|(text|reasoning|tool-input)-(start|delta|end))$/;
const TOOL_CALL = /^tool-(input-(available|error)|output-|approval-)/;

type Execution = { readonly signal: AbortSignal; readonly parts: readonly ModelPart[] };

/**
 * The model calls of this process whose result no answer has received yet. They are not stored in `ChatResponseWriter`, because a later
 * attempt can adopt a step that is still running. The limit bounds the entries of answers that ended elsewhere.
 */
const executions = new Map<string, Execution>();
const EXECUTIONS_MAX = 1_000;

export class ChatResponseWriter implements ModelCallObserver {
  #ctx: ObjectContext;
  readonly #stream: string;
  readonly #tools: ToolSet;
  /** The message before this invocation. */
  readonly #base: UIMessage;
  readonly #chunks: UIMessageChunk[] = [];
  #pending: UIMessageChunk[] = [];
  /** The chunks that `beforeTool` and `afterTool` have written since the last model step, by type and call ID. */
  readonly #written = new Map<string, UIMessageChunk>();
  /** True until the list `CHAT_TOOL_CALLS_KEY` has the start of the current step. */
  #isStepNew = false;
  #hasCalledModel = false;
  #isInModelStep = false;
  #modelSteps = 0;

  constructor(ctx: ObjectContext, stream: string, tools: ToolSet, base: UIMessage) {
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
    this.#hasCalledModel = this.#isInModelStep = this.#isStepNew = true;
    this.#modelSteps++;
  }

  get #executionKey(): string {
    return `${this.#ctx.invocationId} ${this.#modelSteps}`;
  }

  execution(step: StepContext, parts: readonly ModelPart[]): (part: ModelPart) => void {
    executions.set(this.#executionKey, { signal: step.signal, parts });
    const [oldest = ""] = executions.keys();
    if (executions.size > EXECUTIONS_MAX) executions.delete(oldest);
    const writer = step.stream<ChatStreamItem>(this.#stream);
    const calls = new Set<string>();
    let textId: string | undefined;
    return (part) => {
      if (part.type === "text-start") textId = part.id;
      if (part.type === "text-delta" && part.id === textId && part.delta.length < FRAGMENT_LENGTH)
        writer.write(part.delta);
      else if (part.type === "tool-input-delta")
        writeUiChunk(writer, { type: part.type, toolCallId: part.id, inputTextDelta: part.delta });
      else if (part.type === "tool-input-start" || part.type === "tool-call") {
        // Starting the part here keeps it in its place between the text parts.
        const id = part.type === "tool-call" ? part.toolCallId : part.id;
        if (!calls.has(id)) writeUiChunk(writer, this.#toChunk({ ...part, type: "tool-input-start", id }));
        calls.add(id);
      } else writeUiChunk(writer, tokenChunk(part));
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
    if (part.type === "start-step") {
      this.#isInModelStep = false;
      executions.delete(this.#executionKey);
    }
    // `interrupt` closes a cancelled call, whose outcome is unknown.
    if (part.type === "tool-error" && part.error instanceof CancelledError) return;
    if (part.type === "finish-step" && part.finishReason !== "stop" && part.finishReason !== "tool-calls")
      this.#closeSkippedCalls(part.finishReason);
    this.#add(this.#toChunk(part));
  }

  /** The AI SDK does not run the tool calls of a response that has ended early. */
  #closeSkippedCalls(reason: string): void {
    const chunks = this.#stepChunks();
    const errorText = `The response ended with the finish reason "${reason}". The tool call did not run.`;
    for (const chunk of chunks) {
      if (chunk.type !== "tool-input-available" || chunk.providerExecuted === true) continue;
      const { toolCallId, toolName } = chunk;
      const isLast =
        chunks.findLast((each) => "toolCallId" in each && each.toolCallId === toolCallId) === chunk;
      if (isLast && this.#tools[toolName]?.execute !== undefined)
        this.#add({ type: "tool-output-error", toolCallId, errorText });
    }
  }

  #stepChunks(): UIMessageChunk[] {
    return this.#chunks.slice(this.#chunks.findLastIndex(({ type }) => type === "start-step") + 1);
  }

  #add(chunk: UIMessageChunk | undefined): void {
    if (chunk === undefined) return;
    this.#chunks.push(chunk);
    if (!WRITTEN_EARLY.test(chunk.type)) this.#pending.push(chunk);
  }

  /** Returns the message of an answer that is complete, or that is waiting for the user. */
  finish(): Promise<UIMessage> {
    this.#flush();
    return applyUiChunks(this.#base, this.#chunks);
  }

  /** Returns the message of an answer that was stopped or has failed. All further writes use `cleanup`. */
  async interrupt(cleanup: ObjectContext, error: unknown): Promise<UIMessage> {
    this.#ctx = cleanup;
    this.#flush();
    // An error discards the parts that are still in the AI SDK's streams, which can include the result of a tool.
    const received = new Set(this.#stepChunks().map(chunkKey));
    for (const [key, chunk] of this.#written) if (!received.has(key)) this.#chunks.push(chunk);
    const isStopped = error instanceof CancelledError;
    if (isStopped && this.#isInModelStep) {
      // The interrupted step has no result, so another step records its text. The browser then shows exactly that text.
      const kept = await this.#ctx.run("keep partial answer", () => this.#partial());
      for (const chunk of [{ type: "reset-step" } as const, ...kept]) this.#write(chunk);
      this.#chunks.push({ type: "start-step" }, ...kept);
    }
    executions.delete(this.#executionKey);
    const message = await applyUiChunks(this.#base, this.#chunks);
    const closed = failOpenToolCalls(message, `The answer ${isStopped ? "was stopped" : "failed"}.`);
    for (const [index, part] of closed.parts.entries())
      if (part !== message.parts[index] && isToolUIPart(part) && part.state === "output-error")
        this.#write({ type: "tool-output-error", toolCallId: part.toolCallId, errorText: part.errorText });
    return closed;
  }

  #partial(): Array<NonNullable<ReturnType<typeof tokenChunk>>> {
    const execution = executions.get(this.#executionKey);
    if (!(execution?.signal.reason instanceof CancelledError)) return [];
    const chunks = execution.parts.flatMap((part) => tokenChunk(part) ?? []);
    const ends = chunks.flatMap(({ type, id }) => {
      const end =
        type === "text-start" ? "text-end" : type === "reasoning-start" ? "reasoning-end" : undefined;
      if (end === undefined || chunks.some((chunk) => chunk.type === end && chunk.id === id)) return [];
      return [{ type: end, id } as const];
    });
    return [...chunks, ...ends];
  }

  #toChunk(part: TextStreamPart<ToolSet>): UIMessageChunk | undefined {
    const chunk = toUIMessageChunk(part, { tools: this.#tools, sendSources: true });
    return chunk !== undefined && TOOL_CALL.test(chunk.type) ? (toJsonValue(chunk) as UIMessageChunk) : chunk;
  }

  #writeTool(part: TextStreamPart<ToolSet>): void {
    const chunk = this.#toChunk(part);
    this.#write(chunk); // Throws after a strict cancellation.
    if (chunk !== undefined) this.#written.set(chunkKey(chunk), chunk);
  }

  #flush(): void {
    for (const chunk of this.#pending) if (!this.#written.has(chunkKey(chunk))) this.#write(chunk);
    this.#pending = [];
  }

  #write(chunk: UIMessageChunk | undefined): void {
    if (chunk !== undefined && TOOL_CALL.test(chunk.type)) {
      const start = this.#isStepNew ? [{ type: "start-step" } as const] : [];
      // Record the tool call, in case this invocation cannot store its message.
      this.#ctx.state
        .list<UIMessageChunk>(CHAT_TOOL_CALLS_KEY)
        .append(...start, ...truncateChatMessageParts([JSON.parse(JSON.stringify(chunk)) as UIMessageChunk]));
      this.#isStepNew = false;
    }
    writeUiChunk(this.#ctx.stream(this.#stream), chunk);
  }
}

function chunkKey(chunk: UIMessageChunk): string {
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

export function writeUiChunk(writer: StreamWriter<ChatStreamItem>, chunk: UIMessageChunk | undefined): void {
  if (chunk === undefined) return;
  const json = JSON.stringify(chunk);
  if (json.length <= FRAGMENT_LENGTH) return writer.write(JSON.parse(json) as ChatStreamItem);
  for (let end = FRAGMENT_LENGTH; end - FRAGMENT_LENGTH < json.length; end += FRAGMENT_LENGTH)
    writer.write({
      type: "fragment",
      json: json.slice(end - FRAGMENT_LENGTH, end),
      isLast: end >= json.length,
    });
}
