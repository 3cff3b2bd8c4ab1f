/** A loopback server that the real provider packages call. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAI } from "@ai-sdk/openai";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";

import { FORMATS, HEAD_EVENTS, type Format, type Reply } from "./provider-formats.ts";

export const PROVIDERS = {
  "OpenAI Responses": (baseURL: string) => createOpenAI({ baseURL, apiKey: "test" }).responses("gpt-4o"),
  "OpenAI Chat Completions": (baseURL: string) => createOpenAI({ baseURL, apiKey: "test" }).chat("gpt-4o"),
  Anthropic: (baseURL: string) => createAnthropic({ baseURL, apiKey: "test" })("claude-sonnet-4-5"),
  "OpenAI-compatible": (baseURL: string) => createOpenAICompatible({ baseURL, name: "mock" })("m"),
};

/** The ways in which a streamed response can break after its first text. */
export const FAULTS = ["early end", "lost connection", "invalid JSON", "error event"] as const;

/** A number is the status of an error response. */
export type ScriptedResponse = Reply | number | (typeof FAULTS)[number];

/** Sends the responses in order, one for each request. */
export async function mockProvider(script: readonly ScriptedResponse[]) {
  const requests: Array<{ readonly stream?: boolean }> = [];
  const server = createServer((request, response) => void handle(request, response));
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = (await json(request)) as (typeof requests)[number];
    const number = requests.push(body);
    respond(response, FORMATS[request.url], script[number - 1] ?? 418, `r${number}`, body.stream === true);
  };
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await once(server.close(), "close");
    },
  };
}

function respond(
  response: ServerResponse,
  format: Format,
  reply: ScriptedResponse,
  id: string,
  isStreamed: boolean,
): void {
  const encode = (events: object[]): string =>
    events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
  const isEventStream = isStreamed && typeof reply !== "number";
  response.writeHead(typeof reply === "number" ? reply : 200, {
    "content-type": isEventStream ? "text/event-stream" : "application/json",
  });
  if (typeof reply === "number")
    return void response.end(
      JSON.stringify({ type: "error", error: { type: "error", message: "Rejected" } }),
    );
  if (typeof reply === "object")
    return void response.end(
      isStreamed ? encode(format.events(reply, id)) : JSON.stringify(format.body(reply, id)),
    );
  const head = isStreamed ? encode(format.events({ text: "Lost" }, id).slice(0, HEAD_EVENTS)) : '{"id":';
  if (reply === "lost connection") response.write(head, () => response.destroy());
  else if (reply === "invalid JSON") response.end(`${head}data: {"id":\n\n`);
  else response.end(reply === "error event" ? head + encode([format.overloaded]) : head);
}
