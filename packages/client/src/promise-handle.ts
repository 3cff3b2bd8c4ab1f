/** Reads and settles a durable promise of a workflow over HTTP. */
import {
  reasonText,
  type FlowControl,
  type PromiseState,
  type SettlePromiseResponse,
} from "@holdfast/protocol";

import { scopeUrlPath } from "./call-paths-and-headers.ts";
import { HoldfastClientError, decodeValueInJson } from "./errors.ts";
import type { RequestOptions, ClientTransport } from "./transport.ts";

/** The state of a promise: its value, its failure, or "pending". */
export type PromisePeek<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly reason: "pending" }
  | { readonly ok: false; readonly reason: "rejected"; readonly code: number; readonly message: string };

/** The result of settling a promise. */
export interface PromiseSettled<Value> {
  /** False if the promise was already settled. In that case, it keeps its earlier outcome. */
  readonly first: boolean;
  /** The current outcome of the promise. */
  readonly outcome: PromisePeek<Value>;
}

const NOT_READY = 470;

export function promiseUrlPath(
  workflow: string,
  key: string,
  name: string,
  scope: Pick<FlowControl, "scope">,
): readonly string[] {
  return [...scopeUrlPath(scope), "promises", workflow, key, name];
}

/** A durable promise of a workflow run. */
export class PromiseHandle<Input, Value> {
  readonly #transport: ClientTransport;
  readonly #segments: readonly string[];
  readonly #query: NonNullable<RequestOptions["query"]>;

  /** @param segments The path of the promise. */
  constructor(transport: ClientTransport, segments: readonly string[], query: RequestOptions["query"] = {}) {
    this.#transport = transport;
    this.#segments = segments;
    this.#query = query;
  }

  /** Resolves the promise with a value, unless it is already settled. */
  resolve(value: Input): Promise<PromiseSettled<Value>> {
    return this.#settle("resolve", this.#transport.values.encode(value, "payload of the promise"));
  }

  /** Rejects the promise with a failure, unless it is already settled. */
  reject(reason: string): Promise<PromiseSettled<Value>> {
    return this.#settle("reject", this.#transport.values.encode({ message: reasonText(reason) }, "reason"));
  }

  /** Returns the current state of the promise without waiting. */
  async peek(): Promise<PromisePeek<Value>> {
    try {
      return toPeek(
        this.#transport,
        await this.#transport.json<PromiseState>(this.#segments, { query: this.#query }),
      );
    } catch (error) {
      if (error instanceof HoldfastClientError && error.status === NOT_READY)
        return { ok: false, reason: "pending" };
      throw error;
    }
  }

  async #settle(verb: "resolve" | "reject", body: Uint8Array): Promise<PromiseSettled<Value>> {
    try {
      const state = await this.#transport.json<SettlePromiseResponse>([...this.#segments, verb], {
        method: "POST",
        query: this.#query,
        // Send the content type even for an empty body (`undefined`), because the admin API rejects any POST that a web page
        // could send without a CORS preflight.
        headers: { "content-type": "application/json" },
        body,
      });
      return { first: state.settled === "now", outcome: toPeek(this.#transport, state) };
    } catch (error) {
      const existing = existingOutcome(error);
      if (existing === undefined) throw error;
      return { first: false, outcome: toPeek(this.#transport, existing) };
    }
  }
}

/**
 * Returns the promise's existing outcome if the server rejected the request because the promise was already settled. The
 * client treats that as a result, not an error.
 */
function existingOutcome(error: unknown): PromiseState | undefined {
  if (!(error instanceof HoldfastClientError) || error.code !== "promise-already-completed") return undefined;
  return error.details["existing"] as PromiseState | undefined;
}

function toPeek<Value>({ values }: ClientTransport, state: PromiseState): PromisePeek<Value> {
  switch (state.status) {
    case "pending":
      return { ok: false, reason: "pending" };
    case "resolved":
      return {
        ok: true,
        value: (state.value === undefined
          ? undefined
          : decodeValueInJson(state.value, values.decode)) as Value,
      };
    case "rejected":
      return { ok: false, reason: "rejected", ...state.failure };
  }
}
