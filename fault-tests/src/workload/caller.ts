/** Sends a client's requests and records each request with its response. */
import type { Acknowledgements } from "./acknowledgements.ts";
import { post, type Answer } from "./http.ts";

export type CallerOptions = {
  readonly ingressUrl: string;
  readonly acknowledgements: Acknowledgements;
  readonly signal?: AbortSignal;
  readonly onRefused?: (answer: Answer) => void;
};

/** Each method resolves with true on a success response, and rejects if there was no response. */
export class Caller {
  readonly #options: CallerOptions;

  constructor(options: CallerOptions) {
    this.#options = options;
  }

  /** `key` is the idempotency key, which allows the call to be retried. */
  async call(path: string, key: string, input: unknown): Promise<boolean> {
    const { unanswered, answers } = this.#options.acknowledgements;
    const name = JSON.stringify([path, key, input]);
    unanswered.add(name);
    const answer = await this.#post(path, input, key);
    if (answer.status !== 200) return this.#refused(answer);
    unanswered.delete(name);
    answers.set(name, answer.text);
    return true;
  }

  async send(client: string, path: string, input?: unknown): Promise<boolean> {
    const answer = await this.#post(`${path}/send`, input);
    if (answer.status !== 202) return this.#refused(answer);
    const { invocationId: id } = JSON.parse(answer.text) as { readonly invocationId: string };
    this.#options.acknowledgements.accepted.push({ id, path, client });
    return true;
  }

  /** Starts a workflow that waits for a promise, then resolves that promise. */
  async passGate(client: string, key: string): Promise<boolean> {
    if (!(await this.send(client, `gate/${key}/run`))) return false;
    const answer = await this.#post(`restate/promises/gate/${key}/go/resolve`, key);
    if (answer.status !== 200) return this.#refused(answer);
    this.#options.acknowledgements.settled.set(key, key);
    return true;
  }

  #refused(answer: Answer): false {
    this.#options.acknowledgements.refused += 1;
    this.#options.onRefused?.(answer);
    return false;
  }

  #post(path: string, body: unknown, idempotencyKey?: string): Promise<Answer> {
    const { ingressUrl, signal } = this.#options;
    return post(`${ingressUrl}/${path}`, {
      body,
      ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
      ...(signal === undefined ? {} : { signal }),
    });
  }
}
