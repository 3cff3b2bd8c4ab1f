/** Converts a stored message back to chunks, because `useChat` rebuilds a resumed message from its first chunk. */
import type { DynamicToolUIPart, ToolUIPart, UIMessage, UIMessageChunk } from "ai";

export function messageToChunks({ id: messageId, parts }: UIMessage): UIMessageChunk[] {
  const chunks = parts.flatMap((part, index): object[] => {
    const { type } = part;
    const id = `stored-${index}`;
    if (type === "step-start") return [{ type: "start-step" }];
    if ("toolCallId" in part) return toolChunks(part);
    if (type !== "text" && type !== "reasoning") return [part];
    return [
      { type: `${type}-start`, id },
      { type: `${type}-delta`, id, delta: part.text },
      { type: `${type}-end`, id },
    ];
  });
  return [{ type: "start", messageId }, ...(chunks as UIMessageChunk[])];
}

function toolChunks(part: ToolUIPart | DynamicToolUIPart): object[] {
  const { toolCallId, input, output, errorText, approval, providerExecuted, title, state } = part;
  const dynamic = part.type === "dynamic-tool";
  const toolName = dynamic ? part.toolName : part.type.slice("tool-".length);
  const call = { toolCallId, toolName, input, dynamic, providerExecuted, title };
  // `tool-input-available` makes `useChat` run a browser tool, so only a call that is waiting for its result gets that chunk.
  if (state === "input-available") return [{ type: "tool-input-available", ...call }];
  const chunks: object[] = [
    { type: "tool-input-start", ...call },
    { type: "tool-input-delta", toolCallId, inputTextDelta: JSON.stringify(input ?? null) },
  ];
  if (approval !== undefined) {
    const { id: approvalId, approved, reason, requestReason, isAutomatic } = approval;
    chunks.push({
      type: "tool-approval-request",
      toolCallId,
      approvalId,
      reason: requestReason,
      isAutomatic,
    });
    if (approved !== undefined) chunks.push({ type: "tool-approval-response", approvalId, approved, reason });
  }
  if (state.startsWith("output-")) chunks.push({ type: `tool-${state}`, toolCallId, output, errorText });
  return chunks;
}
