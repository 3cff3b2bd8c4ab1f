import {
  parseExactJson,
  type FlowControl,
  type KeyQueue,
  type ObjectList,
  type Page,
  type StateChangeRequest,
  type StateChangeResponse,
  type StateInfo,
  type StateKeyInfo,
} from "@holdfast/protocol";

import { AdminResource } from "./admin-resource.ts";

/** Selects the scope of a key. The same key identifies a different object in each scope. */
type InScope = Pick<FlowControl, "scope">;

/** Gives operators access to the state and queues of objects and workflows. */
export class StateAdmin extends AdminResource {
  /** Returns one page of the keys that have state, for the given object or workflow. */
  list(
    service: string,
    options: InScope & { readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<StateKeyInfo>> {
    return this.transport.json(["services", service, "state"], { query: { ...options } });
  }

  /**
   * Returns the state of one key, with its version.
   *
   * @param options.exactIntegers Return integers above 2^53 as `JSON.rawJSON` objects, which `JSON.stringify` writes with
   * every digit.
   */
  async get(
    service: string,
    key: string,
    { scope, exactIntegers = false }: InScope & { readonly exactIntegers?: boolean } = {},
  ): Promise<StateInfo> {
    const response = await this.transport.send(["services", service, "state", key], { query: { scope } });
    const text = await response.text();
    // A runtime without access to the source text would round silently in `rawIfUnsafe`. This throws there instead.
    if (exactIntegers && !("rawJSON" in JSON)) return parseExactJson(text) as StateInfo;
    return (exactIntegers ? JSON.parse(text, rawIfUnsafe) : this.transport.values.parse(text)) as StateInfo;
  }

  /**
   * Returns the keys of all objects, longest queue first.
   *
   * @param options.prefix Return only keys that start with this prefix.
   */
  objects(
    options: { readonly service?: string; readonly prefix?: string; readonly limit?: number } = {},
  ): Promise<ObjectList> {
    return this.transport.json(["objects"], { query: { ...options } });
  }

  /**
   * Returns the invocation that holds a key's lock, the reason that invocation has not completed, and the queued invocations
   * in order.
   */
  queue(
    service: string,
    key: string,
    options: InScope & { readonly limit?: number } = {},
  ): Promise<KeyQueue> {
    return this.transport.json(["services", service, "queue", key], { query: { ...options } });
  }

  /**
   * Changes some entries of a key's state and leaves the others unchanged.
   *
   * @example await admin.state.patch("counter", "visits", { entries: { count: 0 }, expectedVersion: 7 });
   */
  patch(
    service: string,
    key: string,
    change: StateChangeRequest,
    { scope }: InScope = {},
  ): Promise<StateChangeResponse> {
    return this.transport.exchange("PATCH", ["services", service, "state", key], change, { scope });
  }

  /** Replaces all state entries of a key. Its lists are unchanged. */
  replace(
    service: string,
    key: string,
    change: Omit<StateChangeRequest, "remove">,
    { scope }: InScope = {},
  ): Promise<StateChangeResponse> {
    return this.transport.exchange("PUT", ["services", service, "state", key], change, { scope });
  }

  /** Deletes the whole state of a key, including its lists. */
  clear(
    service: string,
    key: string,
    options: InScope & { readonly expectedVersion?: number } = {},
  ): Promise<StateChangeResponse> {
    const request = { method: "DELETE", query: { ...options } };
    return this.transport.json(["services", service, "state", key], request);
  }
}

function rawIfUnsafe(_name: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  if (Number.isSafeInteger(value) || !/^-?\d+$/.test(source)) return value;
  return (JSON as typeof JSON & { rawJSON(text: string): unknown }).rawJSON(source);
}
