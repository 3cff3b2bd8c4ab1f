import type { TagInfo } from "@holdfast/protocol";

import type { Transport } from "../transport.ts";
import { listItems } from "./list-response.ts";

/** A service, or one of its handlers. */
export type TagTarget = { readonly service: string; readonly handler?: string };

/** Manages tags, which are the input fields that operators can use to search for invocations. */
export class TagAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Returns the tags that new invocations receive, whether defined by handlers or by operators. */
  async list(service?: string): Promise<readonly TagInfo[]> {
    return listItems(await this.#transport.json(["tags"], { query: { service } }));
  }

  /**
   * Defines tags by their paths in the input. This works for handlers of any SDK. The tags apply to new invocations and
   * persist across deploys. Returns all tags of the service.
   *
   * @example await admin.tags.set({ service: "billing" }, { customer: "$.customer.id" });
   */
  async set(target: TagTarget, paths: Readonly<Record<string, string>>): Promise<readonly TagInfo[]> {
    return listItems(await this.#transport.exchange("PUT", ["tags"], { ...target, paths }));
  }

  /**
   * Removes a tag that was defined with `set`. Existing invocations keep their tags. Returns the remaining tags of the
   * service.
   */
  async delete(target: TagTarget, name: string): Promise<readonly TagInfo[]> {
    const query = { ...target, name };
    return listItems(await this.#transport.json(["tags"], { method: "DELETE", query }));
  }
}
