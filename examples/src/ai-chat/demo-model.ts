/** A model that needs no API key. It calls the refund tool if the message mentions a refund, and otherwise counts slowly. */
import { simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";

const USAGE = {
  inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 0, text: 0, reasoning: 0 },
};

function finish(unified: "stop" | "tool-calls") {
  return { type: "finish", usage: USAGE, finishReason: { unified, raw: unified } } as const;
}

function say(text: string) {
  const deltas = text.split(/(?= )/).map((delta) => ({ type: "text-delta", id: "0", delta }) as const);
  const chunks = [
    { type: "text-start", id: "0" } as const,
    ...deltas,
    { type: "text-end", id: "0" } as const,
    finish("stop"),
  ];
  return { stream: simulateReadableStream({ chunks, chunkDelayInMs: 80 }) };
}

export const demoModel = new MockLanguageModelV4({
  doStream: async ({ prompt }) => {
    const last = prompt.at(-1);
    if (last?.role === "tool") {
      const isRefunded = last.content.some(
        (part) => part.type === "tool-result" && part.output.type === "json",
      );
      return say(isRefunded ? "Your order has been refunded." : "Your order has not been refunded.");
    }
    const text = JSON.stringify(last?.content);
    if (/refund/i.test(text)) {
      const toolCallId = crypto.randomUUID();
      const call = { type: "tool-call", toolCallId, toolName: "refund", input: '{"order":"4711"}' } as const;
      return { stream: simulateReadableStream({ chunks: [call, finish("tool-calls")] }) };
    }
    const length = Number(/count to (\d{1,4})/i.exec(text)?.[1] ?? 100);
    return say(Array.from({ length }, (_, index) => index + 1).join(" "));
  },
});
