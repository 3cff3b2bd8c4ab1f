/** Verifies an engine against all acknowledgements so far, from every process that has used its data directory. */
import { setTimeout as wait } from "node:timers/promises";

import type { Accepted, Acknowledgements } from "./acknowledgements.ts";
import { get, inParallel, post, type HttpResponse } from "./http.ts";
import { LedgerChecker } from "./ledger-checker.ts";
import { LedgerReader } from "./ledger-file.ts";
import { between, type Random } from "./random.ts";
import type { Violation } from "./violation.ts";

const WIDTH = 16;
/** The time within which acknowledged invocations must complete after the faults stop. */
const SETTLE_MS_MAX = 300_000;
/** The number of earlier outcomes that each check reads again. */
const SAMPLE = 20;
const NOT_READY = 470;
const REJECTION_PAUSE_MS = 100;
/** The maximum number of violations to keep. The first few are enough to find the cause. */
const KEPT_MAX = 12;

export type VerifierOptions = {
  readonly acknowledgements: Acknowledgements;
  readonly ledger: string;
  readonly random: Random;
  /** Whether to check for early wake-ups. Defaults to true. Set it to false if the handlers' clock changes. */
  readonly checkWakeUps?: boolean;
};

export class Verifier {
  readonly violations: Violation[] = [];
  readonly seen: LedgerChecker;
  /** The number of acknowledgements that were verified after a fault. Each is counted once, at its first lookup. */
  verified = 0;
  readonly #acknowledgements: Acknowledgements;
  readonly #random: Random;
  /**
   * The number of accepted invocations that were looked up (`#found`), and the number of those that have completed
   * (`#ended`).
   */
  #found = 0;
  #ended = 0;
  /** The raw outcome of each accepted invocation that has completed. */
  readonly outcomes = new Map<string, string>();
  readonly #checkedResponses = new Set<string>();
  readonly #checkedGates = new Set<string>();
  /** The result of the last increment, keyed by client and counter. Used to check that each client's sends stay in order. */
  readonly #lastOfClient = new Map<string, number>();

  constructor(options: VerifierOptions) {
    this.#acknowledgements = options.acknowledgements;
    this.#random = options.random;
    const report = (violation: Violation): void => this.report(violation);
    this.seen = new LedgerChecker(new LedgerReader(options.ledger), report, options.checkWakeUps ?? true);
  }

  report(violation: Violation): void {
    if (this.violations.length < KEPT_MAX) this.violations.push(violation);
  }

  /** Checks that all accepted invocations exist and that outcomes are unchanged. Call this right after a restart. */
  async checkAccepted(ingressUrl: string, outcomes: "sample" | "all" = "sample"): Promise<void> {
    const signal = AbortSignal.timeout(SETTLE_MS_MAX);
    const { accepted } = this.#acknowledgements;
    const fresh = accepted.slice(this.#found);
    this.#found = accepted.length;
    await inParallel(fresh, WIDTH, async ({ id, path }) => {
      const { status, text } = await retryOnOverload(() =>
        get(`${ingressUrl}/restate/invocation/${id}/output`, signal),
      );
      if (status === 200 || status === NOT_READY) this.verified += 1;
      else
        this.report({ kind: "lost", text: `${path} ${id} was accepted, but now returns ${status} ${text}` });
    });
    const known = [...this.outcomes];
    const sample = Array.from(
      { length: Math.min(SAMPLE, known.length) },
      () => known[between(this.#random, 0, known.length - 1)],
    );
    await inParallel(
      outcomes === "all" ? known : sample.filter((pair) => pair !== undefined),
      WIDTH,
      async ([id, outcome]) => {
        const again = await retryOnOverload(() =>
          get(`${ingressUrl}/restate/invocation/${id}/output`, signal),
        );
        if (again.text !== outcome)
          this.report({
            kind: "wrong",
            text: `the outcome of ${id} changed from ${outcome} to ${again.status} ${again.text}`,
          });
      },
    );
    this.seen.readNew();
  }

  /**
   * Checks that all invocations complete and that all observers see the same outcomes. Call this after the faults have
   * stopped.
   */
  async settle(ingressUrl: string): Promise<void> {
    await this.checkAccepted(ingressUrl);
    const signal = AbortSignal.timeout(SETTLE_MS_MAX);
    const { accepted, unanswered } = this.#acknowledgements;
    const open = accepted.slice(this.#ended);
    this.#ended = accepted.length;
    await inParallel(open, WIDTH, (one) => this.#end(ingressUrl, one, signal));
    await inParallel([...unanswered], WIDTH, async (name) => {
      const { status, text } = await this.#repeat(ingressUrl, name, signal);
      if (status !== 200)
        this.report({ kind: "lost", text: `the call ${name} failed with ${status} ${text}` });
      unanswered.delete(name);
    });
    await this.#checkResponses(ingressUrl, signal);
    await this.#checkGates(ingressUrl, signal);
    this.seen.readNew();
    await this.#checkCounters(ingressUrl, signal);
    this.#checkOrder(open);
  }

  async #end(ingressUrl: string, { id, path }: Accepted, signal: AbortSignal): Promise<void> {
    const url = `${ingressUrl}/restate/invocation/${id}`;
    const gate = /^gate\/(.*)\/run$/.exec(path)?.[1];
    // The request to resolve the promise may have been interrupted. Resolving it again is harmless.
    if (gate !== undefined)
      await retryOnOverload(() =>
        post(`${ingressUrl}/restate/promises/gate/${gate}/go/resolve`, { body: gate, signal }),
      );
    const attached = await retryOnOverload(() => get(`${url}/attach`, signal));
    if (attached.status !== 200) {
      const what = `${attached.status} ${attached.text}`;
      this.report({ kind: "lost", text: `${path} ${id} was accepted, but failed with ${what}` });
      return;
    }
    const read = await retryOnOverload(() => get(`${url}/output`, signal));
    if (read.text !== attached.text)
      this.report({
        kind: "wrong",
        text: `${id}: attach returned ${attached.text}, but output returned ${read.text}`,
      });
    this.outcomes.set(id, attached.text);
  }

  async #checkResponses(ingressUrl: string, signal: AbortSignal): Promise<void> {
    const fresh = [...this.#acknowledgements.answers].filter(([name]) => !this.#checkedResponses.has(name));
    await inParallel(fresh, WIDTH, async ([name, response]) => {
      this.#checkedResponses.add(name);
      const again = await this.#repeat(ingressUrl, name, signal);
      if (again.text === response) this.verified += 1;
      else
        this.report({
          kind: "wrong",
          text: `the response to the call ${name} changed from ${response} to ${again.text}`,
        });
    });
  }

  /** Retries a call with the same idempotency key, so that it refers to the same invocation. */
  #repeat(ingressUrl: string, name: string, signal: AbortSignal): Promise<HttpResponse> {
    const [path, idempotencyKey, body] = JSON.parse(name) as [string, string, unknown];
    return retryOnOverload(() => post(`${ingressUrl}/${path}`, { body, idempotencyKey, signal }));
  }

  async #checkGates(ingressUrl: string, signal: AbortSignal): Promise<void> {
    const fresh = [...this.#acknowledgements.settled].filter(([key]) => !this.#checkedGates.has(key));
    await inParallel(fresh, WIDTH, async ([key, value]) => {
      this.#checkedGates.add(key);
      const { status, text } = await retryOnOverload(() =>
        get(`${ingressUrl}/restate/workflow/gate/${key}/attach`, signal),
      );
      if (status === 200 && text === JSON.stringify(value)) this.verified += 1;
      else
        this.report({
          kind: "lost",
          text: `the promise of gate ${key} was settled, but its workflow returned ${status} ${text}`,
        });
    });
  }

  /** Checks that each counter's state equals the number of increments that its handlers observed. */
  async #checkCounters(ingressUrl: string, signal: AbortSignal): Promise<void> {
    // A send whose response was lost may still be queued. One more increment queues after it, so the counter is idle once
    // that completes.
    const responses = new Map<string, HttpResponse>();
    for (const counter of this.seen.counters)
      responses.set(
        counter,
        await retryOnOverload(() => post(`${ingressUrl}/${counter}/add`, { body: "check", signal })),
      );
    this.seen.readNew();
    const counts = this.seen.checkCounters();
    for (const [counter, { status, text }] of responses) {
      if (status === 200 && Number(text) === counts.get(counter)) continue;
      this.report({
        kind: "wrong",
        text: `${counter} was incremented ${counts.get(counter)} times, but the last increment returned ${status} ${text}`,
      });
    }
  }

  #checkOrder(ended: readonly Accepted[]): void {
    for (const { id, path, client } of ended) {
      const outcome = this.outcomes.get(id);
      if (!path.startsWith("counter") || outcome === undefined) continue;
      const value = Number(outcome);
      if (this.seen.countOf(id) !== value)
        this.report({
          kind: "wrong",
          text: `${path} ${id} returned ${outcome}, but its handler counted ${this.seen.countOf(id)}`,
        });
      const lane = `${client} ${path}`;
      const before = this.#lastOfClient.get(lane) ?? 0;
      if (value <= before)
        this.report({
          kind: "wrong",
          text: `${path}: sends from ${client} ran out of order: the later one returned ${value}, the earlier one ${before}`,
        });
      this.#lastOfClient.set(lane, value);
    }
  }
}

/** Sends a request and retries while it is rejected because of load. Returns status 0 if there is no response. */
export async function retryOnOverload(ask: () => Promise<HttpResponse>): Promise<HttpResponse> {
  for (;;) {
    try {
      const response = await ask();
      if (response.status !== 429 && response.status !== 503) return response;
    } catch (error) {
      return { status: 0, text: `no response: ${String(error)}` };
    }
    await wait(REJECTION_PAUSE_MS);
  }
}
