import { createHash, randomBytes } from "node:crypto";
import { Agent, type IncomingMessage, request } from "node:http";
import type { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const MS_PER_SECOND = 1_000;
/** Longer than the edge proxy ever holds a request. */
const SILENCE_MS = 90_000;
const RECONNECT_MS = 100;
const DIGEST_LENGTH = 64;
/** A WebSocket frame with the text "?". The application responds with its version. */
const REQUEST_FRAME = Uint8Array.of(0x81, 0x81, 0, 0, 0, 0, 0x3f);

/** Simulates the clients of one Slipway application. The clients never retry a request. */
export class AppClients {
  /** The latencies of the fixed-rate requests, in milliseconds from the due time to the end of the response. */
  readonly waits: number[] = [];
  readonly failures: string[] = [];
  /** The latest version that each stream has received. */
  readonly #heard = new Map<string, number>();
  readonly #url: URL;
  readonly #agent = new Agent({ keepAlive: true, timeout: SILENCE_MS });
  readonly #leaving = new AbortController();
  readonly #open = new Set<Promise<void>>();

  constructor(url: string) {
    this.#url = new URL(url);
  }

  /** Sends requests at a fixed rate, however slow the responses are. Opens a new connection if none is free. */
  sendAtRate(perSecond: number, whatOf: (count: number) => string): void {
    const from = performance.now();
    let count = 0;
    const timer = setInterval(() => {
      for (;;) {
        const due = from + (count * MS_PER_SECOND) / perSecond;
        if (due > performance.now()) return;
        const what = whatOf(count++);
        void this.#begin(what, async () => {
          await this.#fetch(what);
          this.waits.push(performance.now() - due);
        });
      }
    }, 1);
    this.#leaving.signal.addEventListener("abort", () => clearInterval(timer));
  }

  /**
   * Sends a long-running request, which must be served by `version`, the currently live version. Resolves when the request
   * succeeds or fails.
   */
  long(what: string, version: number): Promise<void> {
    return this.#begin(what, async () => {
      const body = await this.#fetch(what);
      if (versionIn(body) !== version) throw new Error(`the response did not come from version ${version}`);
      const digest = createHash("sha256").update(body.subarray(0, -DIGEST_LENGTH)).digest("hex");
      if (what.startsWith("GET /download") && digest !== body.subarray(-DIGEST_LENGTH).toString())
        throw new Error("the download is incomplete or corrupted");
    });
  }

  /** Keeps a stream open, reconnecting whenever it closes. */
  async keepOpen(path: "/events" | "/socket"): Promise<void> {
    const { signal } = this.#leaving;
    const key = randomBytes(16).toString("base64");
    const upgrade = {
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": key,
    };
    for (; !signal.aborted; await sleep(RECONNECT_MS)) {
      await this.#begin(`GET ${path}`, async () => {
        const [response, socket] = await this.#request(`GET ${path}`, path === "/socket" ? upgrade : {});
        const stream = socket ?? response;
        const close = (): void => void stream.destroy();
        const ticks = setInterval(
          () => (signal.aborted ? close() : socket?.write(REQUEST_FRAME)),
          RECONNECT_MS,
        );
        stream.on("error", close).on("end", close);
        stream.on("data", (chunk: Buffer) =>
          this.#heard.set(path, versionIn(chunk) ?? this.#heard.get(path) ?? 0),
        );
        await new Promise((resolve) => stream.once("close", resolve));
        clearInterval(ticks);
      });
    }
  }

  /** Waits for the stream to report `version`, and records a failure on timeout. */
  async expectVersion(path: string, version: number): Promise<void> {
    for (
      const end = performance.now() + SILENCE_MS;
      this.#heard.get(path) !== version;
      await sleep(RECONNECT_MS)
    )
      if (performance.now() > end)
        return void this.failures.push(`${path} has not reached version ${version}`);
  }

  /** Stops all clients. Resolves when the last response has arrived. */
  async leave(): Promise<void> {
    this.#leaving.abort();
    await Promise.all(this.#open);
    this.#agent.destroy();
  }

  #begin(what: string, visit: () => Promise<void>): Promise<void> {
    const ended = visit()
      .catch((error: unknown) => void this.failures.push(`${what}: ${String(error)}`))
      .finally(() => this.#open.delete(ended));
    this.#open.add(ended);
    return ended;
  }

  async #fetch(what: string): Promise<Buffer> {
    const [response] = await this.#request(what, {});
    return buffer(response);
  }

  #request(what: string, headers: Readonly<Record<string, string>>): Promise<[IncomingMessage, Duplex?]> {
    const [method, path] = what.split(" ");
    const { host, port } = this.#url;
    return new Promise((resolve, reject) => {
      const outgoing = request({
        host: "127.0.0.1",
        port,
        method,
        path,
        headers: { host, ...headers },
        agent: this.#agent,
      });
      outgoing.once("response", (response) => {
        if (response.statusCode === 200) return resolve([response]);
        response.resume();
        reject(new Error(`status ${response.statusCode}`));
      });
      outgoing.once("upgrade", (response, socket) => resolve([response, socket]));
      outgoing.once("timeout", () => outgoing.destroy(new Error("the request timed out")));
      outgoing.on("error", reject).end(method === "POST" ? "a row" : undefined);
    });
  }
}

function versionIn(body: Buffer): number | undefined {
  const found = /version (\d+)\n/.exec(body.toString("latin1", 0, DIGEST_LENGTH))?.[1];
  return found === undefined ? undefined : Number(found);
}
