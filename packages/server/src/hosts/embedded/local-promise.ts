/** Reads and settles the durable promises of an in-process engine. */

import { decodeValue, encodeValue, reasonText, type Failure, type Result } from "@holdfast/protocol";

import { type PromiseRef, promiseResult, workflowPromiseSchema } from "../../ingress/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { type ClientBackend, directBackend } from "./client-backend.ts";
import { storedKey } from "./client-operations.ts";

/** A handle to a workflow's durable promise, for use outside of handlers. */
export class LocalPromise<Input = unknown> {
  readonly #backend: ClientBackend;
  readonly #address: PromiseRef;

  constructor(engine: Engine | ClientBackend, promiseAddress: PromiseRef) {
    this.#backend = "run" in engine ? engine : directBackend(engine, () => {});
    this.#address = promiseAddress;
  }

  /**
   * Resolves the promise. Returns false, and changes nothing, if the promise was already settled. If the engine can
   * determine that the value violates the promise's schema, throws `input-invalid` and leaves the promise pending.
   */
  async resolve(...[input]: undefined extends Input ? [value?: Input] : [value: Input]): Promise<boolean> {
    const value = encodeValue(input, "promise");
    return this.#settle({ kind: "value", value });
  }

  async reject(reason: string): Promise<boolean> {
    return this.#settle({ kind: "failure", failure: { code: 500, message: reasonText(reason) } });
  }

  /** Returns the promise's outcome, or undefined while it is pending. */
  peek(): { readonly value: unknown } | { readonly failure: Failure } | undefined {
    const engine = this.#backend.readable;
    const address = { ...this.#address, key: storedKey(engine, this.#address) };
    workflowPromiseSchema(engine.tables, address);
    const result = promiseResult(engine.tables, address);
    if (result === undefined) return undefined;
    if (result.kind === "failure") return { failure: result.failure };
    return { value: result.kind === "value" ? decodeValue(result.value) : undefined };
  }

  async #settle(result: Result): Promise<boolean> {
    return this.#backend.run("settlePromise", this.#address, result);
  }
}
