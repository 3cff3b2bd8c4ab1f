/** Sends a client's requests and records each request with its response. */
import type { Acknowledgements } from "./acknowledgements.ts";
import { post, type HttpResponse } from "./http.ts";

export type CallerOptions = {
  readonly ingressUrl: string;
  readonly acknowledgements: Acknowledgements;
  readonly signal?: AbortSignal;
  readonly onRefused?: (response: HttpResponse) => void;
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
    const response = await this.#post(path, input, key);
    if (response.status !== 200) return this.#refused(response);
    unanswered.delete(name);
    answers.set(name, response.text);
    return true;
  }

  async send(client: string, path: string, input?: unknown): Promise<boolean> {
    const response = await this.#post(`${path}/send`, input);
    if (response.status !== 202) return this.#refused(response);
    const { invocationId: id } = JSON.parse(response.text) as { readonly invocationId: string };
    this.#options.acknowledgements.accepted.push({ id, path, client });
    return true;
  }

  /** Starts a workflow that waits for a promise, then resolves that promise. */
  async passGate(client: string, key: string): Promise<boolean> {
    if (!(await this.send(client, `gate/${key}/run`))) return false;
    const response = await this.#post(`restate/promises/gate/${key}/go/resolve`, key);
    if (response.status !== 200) return this.#refused(response);
    this.#options.acknowledgements.settled.set(key, key);
    return true;
  }

  #refused(response: HttpResponse): false {
    this.#options.acknowledgements.refused += 1;
    this.#options.onRefused?.(response);
    return false;
  }

  #post(path: string, body: unknown, idempotencyKey?: string): Promise<HttpResponse> {
    const { ingressUrl, signal } = this.#options;
    return post(`${ingressUrl}/${path}`, {
      body,
      ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
      ...(signal === undefined ? {} : { signal }),
    });
  }
}
