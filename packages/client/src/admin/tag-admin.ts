import type { TagInfo } from "@holdfast/protocol";

import type { Transport } from "../transport.ts";
import { itemsOf, type Listed } from "./listed.ts";

/** A service, or one of its handlers. */
export type TagTarget = { readonly service: string; readonly handler?: string };

/** Tags: the fields of inputs by which invocations are found. */
export class TagAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The tags that new invocations get, from their handlers and from operators. */
  async list(service?: string): Promise<readonly TagInfo[]> {
    return itemsOf(await this.#transport.json<Listed<TagInfo>>(["tags"], { query: { service } }));
  }

  /**
   * Says where tags are in the input, for handlers of any SDK. It holds for new invocations, also after a deploy. Returns all tags of the
   * service.
   *
   * @example await admin.tags.set({ service: "billing" }, { customer: "$.customer.id" });
   */
  async set(target: TagTarget, paths: Readonly<Record<string, string>>): Promise<readonly TagInfo[]> {
    return itemsOf(await this.#transport.exchange<Listed<TagInfo>>("PUT", ["tags"], { ...target, paths }));
  }

  /** Takes back what `set` has said. Invocations keep the tags that they have. Returns the remaining tags of the service. */
  async delete(target: TagTarget, name: string): Promise<readonly TagInfo[]> {
    const query = { ...target, name };
    return itemsOf(await this.#transport.json<Listed<TagInfo>>(["tags"], { method: "DELETE", query }));
  }
}
