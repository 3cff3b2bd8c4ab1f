import { randomBytes } from "node:crypto";
import { request as plainRequest, type ClientRequest, type IncomingMessage } from "node:http";
import { request as secureRequest } from "node:https";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";

import { reasonOf } from "@holdfast/protocol";

import type { AccessSource } from "./access.ts";
import { FIELD_MANAGER } from "./kinds.ts";

/** How long the API server may say nothing when an answer is due, ms. */
const SILENCE_MS = 20_000;
const MESSAGE_LETTERS = 600;

/** The API server has answered with an error. Every other error means that it has not answered. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(
      message
        .replaceAll(/\s+/g, " ")
        .slice(0, MESSAGE_LETTERS)
        .replace(/[. ]+$/, ""),
    );
    this.status = status;
  }
}

export function hasStatus(error: unknown, ...statuses: readonly number[]): error is ApiError {
  return error instanceof ApiError && statuses.includes(error.status);
}

export interface Call {
  readonly method?: "GET" | "POST" | "PATCH" | "DELETE";
  readonly query?: Readonly<Record<string, string | number | boolean>>;
  readonly body?: object;
  /** Zero: no limit. */
  readonly silenceMs?: number;
  readonly signal?: AbortSignal;
}

/** Requests to the API server of a cluster. Its errors' messages are sentences without their end, for people. */
export class ClusterApi {
  readonly #source: AccessSource;
  readonly #closing: AbortSignal;

  constructor(source: AccessSource, closing: AbortSignal) {
    this.#source = source;
    this.#closing = closing;
  }

  async call<Answer>(path: string, call: Call = {}): Promise<Answer> {
    return JSON.parse(await text(await this.stream(path, call))) as Answer;
  }

  /** Server-side apply. It takes no field from another manager: that is an error with the status 409. */
  apply<Answer>(path: string, body: object): Promise<Answer> {
    const query = { fieldManager: FIELD_MANAGER, fieldValidation: "Strict" };
    return this.call(path, { method: "PATCH", query, body });
  }

  async stream(path: string, call: Call = {}): Promise<IncomingMessage> {
    return (await this.#send(path, call, {})).response;
  }

  /** Opens a WebSocket. */
  async upgrade(path: string, call: Call, protocol: string): Promise<Duplex> {
    const headers = {
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": randomBytes(16).toString("base64"),
      "sec-websocket-protocol": protocol,
    };
    const { response, socket } = await this.#send(path, call, headers);
    if (socket !== undefined) return socket;
    response.destroy();
    throw new Error("the API server opens no WebSocket");
  }

  async #send(path: string, call: Call, headers: Readonly<Record<string, string>>) {
    const { method = "GET", query = {}, body, silenceMs = SILENCE_MS } = call;
    const { server, token, tls } = await this.#source.get();
    const url = new URL(`${server.origin}${server.pathname.replace(/\/$/, "")}${path}`);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, String(value));
    const request = (url.protocol === "https:" ? secureRequest : plainRequest)(url, {
      ...tls,
      method,
      signal: AbortSignal.any([this.#closing, ...(call.signal === undefined ? [] : [call.signal])]),
      timeout: SILENCE_MS,
      headers: {
        ...headers,
        "user-agent": FIELD_MANAGER,
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
        ...(body && {
          "content-type": method === "PATCH" ? "application/apply-patch+yaml" : "application/json",
          "content-length": Buffer.byteLength(JSON.stringify(body)),
        }),
      },
    });
    const answer = await answerTo(request.end(body && JSON.stringify(body)), silenceMs).catch(
      (error: NodeJS.ErrnoException) => {
        throw new Error(
          `the API server at ${server.host} does not answer (${error.code ?? reasonOf(error)})`,
        );
      },
    );
    const { statusCode: status = 0 } = answer.response;
    if (status < 300) return answer;
    const said = await text(answer.response).catch(() => "");
    const message = messageIn(said) ?? `the API server answers ${status}`;
    // Each request would name another resource.
    const [, who, where] = /User (".*") cannot \w+ resource .* in the namespace (".*")/.exec(message) ?? [];
    if (status === 403 && who !== undefined)
      throw new ApiError(
        status,
        `${who} lacks rights in the namespace ${where}, or that is gone. "slipway doctor" names the rights`,
      );
    if (status !== 401) throw new ApiError(status, message);
    this.#source.refused();
    throw new ApiError(
      status,
      `the API server at ${server.host} refuses Slipway's credentials, which may have expired`,
    );
  }
}

function answerTo(request: ClientRequest, silenceMs: number) {
  return new Promise<{ readonly response: IncomingMessage; readonly socket?: Duplex }>((resolve, reject) => {
    request.on("error", reject);
    request.on("timeout", () => request.destroy(new Error("it is silent")));
    request.once("response", (response) => {
      request.setTimeout(silenceMs);
      resolve({ response });
    });
    request.once("upgrade", (response, socket) => resolve({ response, socket: socket.setTimeout(0) }));
  });
}

function messageIn(body: string): string | undefined {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    return typeof message === "string" ? message : undefined;
  } catch {
    return undefined; // The page of a proxy.
  }
}

/**
 * The whole lines of an answer, each with its end. A last one without an end counts only if the answer is complete.
 * Of a line with far more than `bytesMax`, the middle is left out.
 */
export async function* linesOf(
  response: AsyncIterable<Buffer>,
  bytesMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<Buffer> {
  let begun: Buffer[] = [];
  for await (const chunk of response) {
    let from = 0;
    for (let end = chunk.indexOf("\n"); end >= 0; end = chunk.indexOf("\n", from)) {
      yield Buffer.concat([...begun, chunk.subarray(from, end + 1)]);
      begun = [];
      from = end + 1;
    }
    if (from < chunk.length && begun.reduce((sum, { length }) => sum + length, 0) < bytesMax)
      begun.push(chunk.subarray(from));
  }
  if (begun.length > 0) yield Buffer.concat(begun);
}
