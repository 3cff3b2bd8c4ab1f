/** Builds a message from chunks, as `useChat` does. */
import { readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";

export async function applyChunks(base: UIMessage, chunks: readonly UIMessageChunk[]): Promise<UIMessage> {
  const start = (controller: ReadableStreamDefaultController<UIMessageChunk>): void => {
    for (const chunk of chunks) controller.enqueue(chunk);
    controller.close();
  };
  let message = structuredClone(base);
  const stream = new ReadableStream({ start });
  for await (message of readUIMessageStream({ message, stream, terminateOnError: true }));
  // The browser receives JSON, and the list cache shares only plain values.
  return JSON.parse(JSON.stringify(message)) as UIMessage;
}
