/** Sends the requests of a `stall` scenario and observes its progress. */
import { request, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

import { until } from "@holdfast/testkit";

import { readControl } from "../../contenders/contender.ts";
import type { Address } from "../../http/connection.ts";

const TIMEOUT_MS = 20 * 60_000;
const POLLING = { msMax: TIMEOUT_MS, pauseMs: 250 };

type Headers = Readonly<Record<string, string>>;

export class StallClient {
  readonly #ingress: Address;
  readonly #admin: Address;
  readonly #controlPort: number;

  constructor(ingress: Address, admin: Address, controlPort: number) {
    this.#ingress = ingress;
    this.#admin = admin;
    this.#controlPort = controlPort;
  }

  /** Calls a handler. A `Buffer` is sent unchanged, and any other input is sent as JSON. */
  call<Result>(path: string, input: unknown = null, headers: Headers = {}): Promise<Result> {
    return requestJson(this.#ingress, path, input, headers);
  }

  async administer(path: string, body: object): Promise<void> {
    await requestJson(this.#admin, path, body, {});
  }

  /** Waits until the handlers have reported this event for `count` different indexes. */
  async untilReported(event: "started" | "finished", count: number): Promise<void> {
    const isReached = async (): Promise<boolean> =>
      (await readControl(this.#controlPort)).distinct[event] === count;
    await until(isReached, `${count} handlers to have ${event}`, POLLING);
  }

  /** Waits until all invocations of a service have completed. Throws unless they have exactly these results. */
  async untilCompleted(
    service: string,
    { succeeded = 0, failed = 0 }: { succeeded?: number; failed?: number },
  ): Promise<void> {
    const expected = succeeded + failed;
    const isReached = async (): Promise<boolean> =>
      (await this.#count(`service=${service}&status=completed`)) >= expected;
    await until(isReached, `${expected} invocations of ${service} to complete`, POLLING);
    const total = await this.#count(`service=${service}`);
    const failures = await this.#count(`service=${service}&result=failure`);
    if (total !== expected || failures !== failed)
      throw new Error(
        `${failures} of ${total} invocations of ${service} failed; expected ${failed} of ${expected}`,
      );
  }

  async #count(filter: string): Promise<number> {
    const path = `/invocations/count?${filter}`;
    return (await requestJson<{ readonly total: number }>(this.#admin, path, undefined, {})).total;
  }
}

/** Sends a POST request, or a GET request if there is no body. `fetch` is unsuitable because it times out after five minutes. */
async function requestJson<Result>(
  address: Address,
  path: string,
  body: unknown,
  headers: Headers,
): Promise<Result> {
  const options = {
    ...address,
    path,
    method: body === undefined ? "GET" : "POST",
    headers: { "content-type": "application/json", ...headers },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(options, resolve)
      .on("error", reject)
      .end(Buffer.isBuffer(body) ? body : JSON.stringify(body));
  });
  const content = await text(response);
  const { statusCode = 0 } = response;
  if (statusCode >= 300) throw new Error(`${path} returned ${statusCode}: ${content}`);
  return (content === "" ? undefined : JSON.parse(content)) as Result;
}
