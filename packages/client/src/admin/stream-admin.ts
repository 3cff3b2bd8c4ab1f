import {
  STREAMS_PER_DELETE_MAX,
  type DeleteStreamsResponse,
  type ListFilter,
  type ListInfo,
  type ListItem,
  type Page,
  type StateChangeResponse,
  type StreamEntriesPage,
  type StreamFilter,
  type StreamInfo,
  type StreamRef,
} from "@holdfast/protocol";

import { AdminResource, eachPagedItem } from "./admin-resource.ts";

type Paging = { readonly limit?: number | undefined; readonly cursor?: string | undefined };
type ListAddress = Pick<ListInfo, "service" | "key" | "name"> & { readonly scope?: string | undefined };

/** Lists, reads and deletes streams. */
export class StreamAdmin extends AdminResource {
  /** Returns one page of streams, ordered by scope and name. A page can be empty and still have a `nextCursor`. */
  list(filter: StreamFilter & Paging = {}): Promise<Page<StreamInfo>> {
    return this.transport.json(["streams"], { query: { ...filter } });
  }

  /** Yields all matching streams. */
  each(filter: StreamFilter = {}): AsyncGenerator<StreamInfo, void, undefined> {
    return eachPagedItem((cursor) => this.list({ ...filter, cursor }));
  }

  /** Returns one page of a stream's entries, oldest first, without withdrawn items. The cursor is the first offset to read. */
  entries({ name, scope }: StreamRef, paging: Paging = {}): Promise<StreamEntriesPage> {
    return this.transport.json(["streams", "entries"], { query: { name, scope, ...paging } });
  }

  /**
   * Deletes all entries of the streams. A stream that does not exist is skipped, so a failed call can be repeated.
   *
   * @example await admin.streams.delete(await Array.fromAsync(admin.streams.each({ prefix: "build/" })));
   */
  async delete(streams: readonly StreamRef[]): Promise<DeleteStreamsResponse> {
    const total = { deleted: 0, writers: 0 };
    for (let at = 0; at < streams.length; at += STREAMS_PER_DELETE_MAX) {
      const names = streams
        .slice(at, at + STREAMS_PER_DELETE_MAX)
        .map(({ name, scope }) => ({ name, scope }));
      const path = ["streams", "bulk-delete"];
      const response = await this.transport.exchange<DeleteStreamsResponse>("POST", path, {
        streams: names,
      });
      total.deleted += response.deleted;
      total.writers += response.writers;
    }
    return total;
  }
}

/** Finds, reads and deletes the lists of objects and workflows. */
export class ListAdmin extends AdminResource {
  /** Returns the lists of up to `limit` keys. A page can be empty and still have a `nextCursor`. */
  list(filter: ListFilter & Paging = {}): Promise<Page<ListInfo>> {
    return this.transport.json(["lists"], { query: { ...filter } });
  }

  /** Yields all matching lists. */
  each(filter: ListFilter = {}): AsyncGenerator<ListInfo, void, undefined> {
    return eachPagedItem((cursor) => this.list({ ...filter, cursor }));
  }

  /** Returns one page of a list's items, oldest first. The cursor is the index of the page's first item. */
  items({ service, key, name, scope }: ListAddress, paging: Paging = {}): Promise<Page<ListItem>> {
    return this.transport.json(["services", service, "lists", key], { query: { name, scope, ...paging } });
  }

  /** Deletes one list, and keeps the rest of the key's state. */
  delete(
    { service, key, name, scope }: ListAddress,
    { expectedVersion }: { readonly expectedVersion?: number } = {},
  ): Promise<StateChangeResponse> {
    const query = { name, scope, expectedVersion };
    return this.transport.json(["services", service, "lists", key], { method: "DELETE", query });
  }
}
