/** Overloads the server with large requests from many independent, concurrent callers. */
import { setTimeout as wait } from "node:timers/promises";

import type { Acknowledgements } from "./acknowledgements.ts";
import { post } from "./http.ts";

export type FloodOptions = {
  readonly ingressUrl: string;
  readonly acknowledgements: Acknowledgements;
  readonly callers: number;
  /** The size of each request body. */
  readonly bodyBytes: number;
};

const REJECTION_PAUSE_MS = 20;

export class Flood {
  /** Response counts by HTTP status. */
  readonly statuses = new Map<number, number>();
  /** Rejection counts by error code. */
  readonly refusals = new Map<string, number>();
  readonly #options: FloodOptions;
  readonly #stopped = new AbortController();
  readonly #callers: Promise<unknown>;
  #isOver = false;

  constructor(options: FloodOptions) {
    this.#options = options;
    const body = "f".repeat(options.bodyBytes);
    this.#callers = Promise.all(
      Array.from({ length: options.callers }, (_, n) => this.#run(`flood-${n}`, body)),
    );
  }

  async stop(graceMs: number): Promise<void> {
    this.#isOver = true;
    const timer = setTimeout(() => this.#stopped.abort(), graceMs);
    await this.#callers;
    clearTimeout(timer);
  }

  /** Formats the status and rejection counts for the report. */
  summary(): string {
    const statuses = [...this.statuses]
      .toSorted(([a], [b]) => a - b)
      .map(([status, count]) => `${count} × ${status}`);
    const rejections = [...this.refusals].map(([code, count]) => `${count} × ${code}`);
    return [...statuses, ...rejections].join(", ");
  }

  async #run(client: string, body: string): Promise<void> {
    const { ingressUrl, acknowledgements } = this.#options;
    const path = "flow/swallow";
    while (!this.#isOver) {
      try {
        const { status, text } = await post(`${ingressUrl}/${path}/send`, {
          body,
          signal: this.#stopped.signal,
        });
        this.statuses.set(status, (this.statuses.get(status) ?? 0) + 1);
        if (status === 202) {
          const { invocationId: id } = JSON.parse(text) as { readonly invocationId: string };
          acknowledgements.accepted.push({ id, path, client });
        } else {
          const { error = "" } = JSON.parse(text) as { readonly error?: string };
          this.refusals.set(error, (this.refusals.get(error) ?? 0) + 1);
          await wait(REJECTION_PAUSE_MS);
        }
      } catch {
        // There was no response, so nothing was acknowledged.
        if (!this.#isOver) await wait(REJECTION_PAUSE_MS);
      }
    }
  }
}
