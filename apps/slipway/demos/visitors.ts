import { Agent, request } from "node:http";

import type { Answer } from "./demo-app.ts";

const TIMEOUT_MS = 60_000;
const SECOND_MS = 1_000;

export interface Visit {
  /** When it began, ms since the epoch. */
  readonly at: number;
  readonly ms: number;
  /** 0: no response at all. */
  readonly status: number;
  readonly answer: Answer | undefined;
}

export interface VisitorsOptions {
  readonly port: number;
  readonly host: string;
  readonly perSecond: number;
}

/** Requests through the edge at a fixed rate, however slow the responses are. Every response is recorded. */
export class Visitors {
  readonly visits: Visit[] = [];
  readonly #options: VisitorsOptions;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 50 });
  readonly #open = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;

  constructor(options: VisitorsOptions) {
    this.#options = options;
    const from = performance.now();
    let come = 0;
    // A busy machine has fewer ticks than there are visitors. Those who are late come together.
    this.#timer = setInterval(() => {
      const due = ((performance.now() - from) / SECOND_MS) * options.perSecond;
      for (; come < due; come++) this.#come();
    }, SECOND_MS / options.perSecond);
  }

  /** Visits that did not get the application's page. */
  get failures(): readonly Visit[] {
    return this.visits.filter(({ status }) => status !== 200);
  }

  /** The application's latest response. */
  get latest(): Answer | undefined {
    return this.visits.findLast(({ answer }) => answer !== undefined)?.answer;
  }

  /** Resolves when the last response has come. */
  async leave(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
    this.#agent.destroy();
  }

  #come(): void {
    const visit = ask({ ...this.#options, agent: this.#agent }).then((result) => {
      this.visits.push(result);
      this.#open.delete(visit);
    });
    this.#open.add(visit);
  }
}

/** One visit of a front page. Never fails. */
export function ask({
  port,
  host,
  agent,
}: Pick<VisitorsOptions, "port" | "host"> & { readonly agent?: Agent }): Promise<Visit> {
  const at = Date.now();
  return new Promise((resolve) => {
    const end = (status: number, answer?: Answer): void =>
      resolve({ at, ms: Date.now() - at, status, answer });
    const visit = request(
      { host: "127.0.0.1", port, headers: { host }, timeout: TIMEOUT_MS, ...(agent ? { agent } : {}) },
      (response) => {
        let body = "";
        response.setEncoding("utf8").on("data", (text: string) => (body += text));
        response.once("error", () => end(0));
        response.once("end", () => {
          const status = response.statusCode ?? 0;
          end(status, status === 200 ? (JSON.parse(body) as Answer) : undefined);
        });
      },
    );
    visit.once("timeout", () => visit.destroy());
    visit.once("error", () => end(0));
    visit.end();
  });
}
