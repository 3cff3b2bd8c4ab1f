/** Reads and settles the durable promises of an in-process engine. */

import { declaredPromises, toObjectRowKey, type ObjectRef } from "@holdfast/engine";
import { decodeValue, encodeValue, reasonText, type Failure, type Result } from "@holdfast/protocol";

import { checkEncodedInput } from "../../base/index.ts";
import { workflowPromiseSchema } from "../../ingress/index.ts";
import { rejectedRecordError, type Engine } from "../../runtime/index.ts";

/** A handle to a workflow's durable promise, for use outside of handlers. */
export class LocalPromise<Input = unknown> {
  readonly #engine: Engine;
  readonly #address: ObjectRef & { readonly name: string };

  constructor(engine: Engine, promiseAddress: ObjectRef & { readonly name: string }) {
    this.#engine = engine;
    this.#address = promiseAddress;
  }

  /**
   * Resolves the promise. Returns false, and changes nothing, if the promise was already settled. If the engine can
   * determine that the value violates the promise's schema, throws `input-invalid` and leaves the promise pending.
   */
  async resolve(...[input]: undefined extends Input ? [value?: Input] : [value: Input]): Promise<boolean> {
    const value = encodeValue(input, "promise");
    const { service, name } = this.#address;
    const certain = declaredPromises(this.#engine.tables, this.#address)?.get(name);
    checkEncodedInput(value, { what: { service, handler: name, promise: name }, certain });
    return this.#settle({ kind: "value", value });
  }

  async reject(reason: string): Promise<boolean> {
    return this.#settle({ kind: "failure", failure: { code: 500, message: reasonText(reason) } });
  }

  /** Returns the promise's outcome, or undefined while it is pending. */
  peek(): { readonly value: unknown } | { readonly failure: Failure } | undefined {
    workflowPromiseSchema(this.#engine.tables, this.#address);
    const row = this.#engine.tables.objects.get(toObjectRowKey(this.#address));
    const result = row?.promises.get(this.#address.name)?.result;
    if (result === undefined) return undefined;
    if (result.kind === "failure") return { failure: result.failure };
    return { value: result.kind === "value" ? decodeValue(result.value) : undefined };
  }

  async #settle(result: Result): Promise<boolean> {
    const outcome = await this.#engine.propose({ kind: "complete-promise", ...this.#address, result });
    if (!outcome.ok) throw rejectedRecordError(outcome);
    return outcome.detail?.existed !== true;
  }
}
