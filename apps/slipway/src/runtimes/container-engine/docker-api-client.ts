/** A client for the Docker API on a local socket. podman implements the same API. */

import { request, type ClientRequest, type IncomingMessage } from "node:http";
import type { Duplex, Readable } from "node:stream";
import { text } from "node:stream/consumers";

import type { CommandOutputChunk } from "../../model/interfaces/region.ts";

/** The prefix of podman's own API. */
export const PODMAN_API = "/v4.0.0/libpod";

const IDLE_MS = 120_000;

/** Thrown if the container engine did not respond. The state of its containers is then unknown. */
export class EngineGone extends Error {
  override readonly name = "EngineGone";
}

export class EngineRefusal extends Error {
  override readonly name = "EngineRefusal";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function isDockerNotFound(error: unknown): boolean {
  return error instanceof EngineRefusal && error.status === 404;
}

export interface DockerApiRequest {
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** The idle timeout in milliseconds, or 0 for none. Defaults to two minutes. */
  readonly idleMs?: number;
  readonly signal?: AbortSignal;
}

/**
 * A Docker API client. Request paths omit the API version, because recent engines reject old versions and old engines reject
 * recent ones. The endpoints used here are the same in all versions.
 */
export class DockerApiClient {
  readonly socket: string;

  constructor(socket: string) {
    this.socket = socket;
  }

  /** Returns the parsed JSON response, or undefined if the body is empty. @throws EngineGone, EngineRefusal */
  async call<Answer>(method: string, path: string, options: DockerApiRequest = {}): Promise<Answer> {
    const response = await this.read(method, path, options);
    return (response === "" ? undefined : JSON.parse(response)) as Answer;
  }

  /** Returns the whole response body. @throws EngineGone, EngineRefusal */
  async read(method: string, path: string, options: DockerApiRequest = {}): Promise<string> {
    return this.#readBody(await this.open(method, path, options));
  }

  /** Returns a successful response, whose body the caller must read or destroy. @throws EngineGone, EngineRefusal */
  open(method: string, path: string, options: DockerApiRequest = {}): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      this.#send(method, path, options, reject).once("response", (response) => {
        if ((response.statusCode ?? 0) < 400) resolve(response);
        else this.#readBody(response).catch(reject);
      });
    });
  }

  /** @throws EngineGone, EngineRefusal */
  async isPodman(): Promise<boolean> {
    return (await this.open("GET", "/_ping")).resume().headers["libpod-api-version"] !== undefined;
  }

  /** Attaches to a container's stdin, stdout and stderr. The connection closes when the container or the engine exits. */
  attach(container: string, hasInput: boolean): Promise<Duplex> {
    const path = `/containers/${container}/attach?stream=1&stdout=1&stderr=1&stdin=${Number(hasInput)}`;
    return new Promise((resolve, reject) => {
      this.#send("POST", path, { headers: { connection: "Upgrade", upgrade: "tcp" } }, reject)
        .once("response", (response) => {
          this.#readBody(response).then((body) => reject(new EngineRefusal(0, body)), reject);
        })
        .once("upgrade", (_, socket, head) => {
          socket.setTimeout(0).on("error", () => undefined); // "close" follows.
          socket.unshift(head);
          resolve(socket);
        });
    });
  }

  /** Kills and deletes a container, if it exists. */
  async remove(container: string): Promise<void> {
    const path = `/containers/${container}`;
    // Kill it first, because podman's "force" gives a running container a grace period.
    await this.call("POST", `${path}/kill`).catch((error: unknown) => {
      if (error instanceof EngineGone) throw error;
    });
    await this.read("DELETE", `${path}?force=1&v=1`).catch(ignoreDocker404);
  }

  #send(
    method: string,
    path: string,
    options: DockerApiRequest,
    fail: (error: Error) => void,
  ): ClientRequest {
    const { body, headers, idleMs = IDLE_MS, signal } = options;
    const sent = request({
      socketPath: this.socket,
      method,
      path,
      agent: false,
      headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
      ...(signal && { signal }),
    });
    sent.setTimeout(idleMs, () => sent.destroy(new Error(`timed out after ${idleMs / 1_000} s`)));
    sent.on("error", (error) => fail(this.#unavailable(error)));
    return sent.end(body === undefined ? undefined : JSON.stringify(body));
  }

  async #readBody(response: IncomingMessage): Promise<string> {
    const body = await text(response).catch((error: Error) => Promise.reject(this.#unavailable(error)));
    const status = response.statusCode ?? 0;
    if (status < 400) return body;
    throw new EngineRefusal(
      status,
      parseErrorMessage(body) ?? `the container engine returned status ${status}`,
    );
  }

  #unavailable({ code, message }: NodeJS.ErrnoException): EngineGone {
    const what = code === "EACCES" ? "does not allow access for this user" : "does not respond";
    return new EngineGone(`the container engine at ${this.socket} ${what} (${code ?? message})`);
  }
}

function parseErrorMessage(body: string): string | undefined {
  try {
    return (JSON.parse(body) as { readonly message?: string }).message?.trim().replaceAll("\n", " ");
  } catch {
    return undefined;
  }
}

export function ignoreDocker404(error: unknown): undefined {
  if (isDockerNotFound(error)) return undefined;
  throw error;
}

/** One byte for the stream type, three bytes of padding and four bytes for the length. */
const HEADER_BYTES = 8;
const LENGTH_AT = 4;
const STDERR = 2;

/**
 * Yields a container's stdout and stderr, which the engine multiplexes over one connection. Ends when the connection closes
 * or fails.
 */
export async function* demuxOutput(connection: Readable): AsyncGenerator<CommandOutputChunk> {
  let rest = Buffer.alloc(0);
  try {
    for await (const chunk of connection) {
      rest = Buffer.concat([rest, chunk as Buffer]);
      while (rest.length >= HEADER_BYTES) {
        const end = HEADER_BYTES + rest.readUInt32BE(LENGTH_AT);
        if (rest.length < end) break;
        yield { kind: rest[0] === STDERR ? "stderr" : "stdout", data: rest.subarray(HEADER_BYTES, end) };
        rest = rest.subarray(end);
      }
    }
  } catch {
    // The engine is unreachable. The code that waits for the container's exit handles that.
  }
}
