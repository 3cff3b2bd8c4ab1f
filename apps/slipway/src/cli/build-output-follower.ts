import { BUILD_LOG_ID } from "../model/log-sources.ts";
import type { DeploymentDetail } from "../operations/views.ts";
import type { SlipwayClient } from "../web/api/client.ts";

/** This cursor names no file, so the server starts at the oldest line. */
const LOG_START = "0:0:0";

/** Prints each line of a build log once, across connections. An unreadable log does not stop the steps from being shown. */
export class BuildOutputFollower {
  readonly #deployment: string;
  readonly #print: (line: string) => void;
  readonly #signal: AbortSignal;
  #cursor = LOG_START;
  #client: SlipwayClient | undefined = undefined;
  #finishedBuilds = 0;
  #stop = new AbortController();
  #streaming: Promise<void> | undefined = undefined;

  constructor(deployment: string, print: (line: string) => void, signal: AbortSignal) {
    this.#deployment = deployment;
    this.#print = print;
    this.#signal = signal;
  }

  /** Call this before showing the steps. Catches up on a new connection, and before a build's result is shown. */
  async update(client: SlipwayClient, { steps }: DeploymentDetail): Promise<void> {
    const finishedBuilds = steps.filter(({ name, status }) => name === "build" && status !== "begun").length;
    if (client === this.#client && finishedBuilds === this.#finishedBuilds) return;
    this.#client = client;
    this.#finishedBuilds = finishedBuilds;
    await this.drain(client);
    this.#stop = new AbortController();
    this.#streaming = this.#stream(client).catch(() => undefined);
  }

  /** Stops the stream, which may be lagging or disconnected, and prints the lines that it has not delivered. */
  async drain(client: SlipwayClient): Promise<void> {
    await this.stop();
    while (!this.#signal.aborted) {
      const page = await client
        .withoutRetries()
        .logAfter(this.#deployment, BUILD_LOG_ID, this.#cursor)
        .catch(() => undefined);
      if (page?.end === undefined || page.lines.length === 0) return;
      this.#cursor = page.end;
      for (const line of page.lines) this.#print(line);
    }
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#streaming;
  }

  async #stream(client: SlipwayClient): Promise<void> {
    const pages = client.followLog(this.#deployment, {
      source: BUILD_LOG_ID,
      lastEventId: this.#cursor,
      onEventId: (id) => (this.#cursor = id),
      signal: this.#stop.signal,
    });
    for await (const lines of pages) for (const line of lines) this.#print(line);
  }
}
