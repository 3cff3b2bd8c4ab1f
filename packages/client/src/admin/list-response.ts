import type { Page } from "@holdfast/protocol";

/** A list in an API response, which is either a plain array or a page. */
export type ListResponse<Item> = readonly Item[] | Page<Item>;

export function listItems<Item>(list: ListResponse<Item>): readonly Item[] {
  return "items" in list ? list.items : list;
}
