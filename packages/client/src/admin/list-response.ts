import type { Page } from "@holdfast/protocol";

/** A list in an API response, which is either a plain array or a page. */
type ListResponse<Item> = readonly Item[] | Page<Item>;

export function listItems<Item>(list: ListResponse<Item>): readonly Item[] {
  return "items" in list ? list.items : list;
}

/** Yields the items of every page. */
export async function* allItems<Item>(
  read: (cursor: string | undefined) => Promise<Page<Item>>,
): AsyncGenerator<Item, void, undefined> {
  let cursor: string | undefined;
  do {
    const page = await read(cursor);
    yield* page.items;
    cursor = page.nextCursor;
  } while (cursor !== undefined);
}
