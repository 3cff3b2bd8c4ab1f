/** Counts invocations by the values of their tags. Tags have no column in the store, so they are read from the rows. */

import { decodeInvocation } from "@holdfast/engine";
import { hasTags, getTag, type Tags, type TagValueDistribution } from "@holdfast/engine";

import type { TagCounts, TagCountQuery } from "./checkpoint-store.ts";

/**
 * The maximum number of values in a response, most frequent first. A tag such as an order id has a different value for each
 * invocation.
 */
const VALUES_MAX = 1_000;

/** Returns the strings that the row of an invocation with these tags must contain. */
export function tagSearchStrings(tags: Tags = {}): string[] {
  return Object.entries(tags).map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`);
}

export class TagValueCounter {
  readonly #values = new Map<string | undefined, { count: number; oldest: number }>();
  #total = 0;

  /** Counts invocations. `value` is undefined if they do not have the tag. */
  add(value: string | undefined, createdAt: number, count = 1): void {
    const known = this.#values.get(value) ?? { count: 0, oldest: createdAt };
    this.#values.set(value, known);
    known.count += count;
    known.oldest = Math.min(known.oldest, createdAt);
    this.#total += count;
  }

  /** Counts a stored row if it has the query's tags. */
  addRow({ name, tags = {} }: TagCountQuery, stored: Uint8Array): void {
    const { extras, createdAt } = decodeInvocation(stored);
    if (hasTags(extras?.tags, tags)) this.add(getTag(extras?.tags, name), createdAt);
  }

  top(valuesMax: number): TagValueDistribution {
    const { distinct, values } = this.counts(valuesMax);
    return { distinct, top: values.map(({ value, count }) => ({ value, count })) };
  }

  counts(valuesMax = VALUES_MAX): TagCounts {
    const without = this.#values.get(undefined);
    const values = [...this.#values].flatMap(([value, each]) =>
      value === undefined ? [] : { value, ...each },
    );
    values.sort((a, b) => b.count - a.count || (a.value < b.value ? -1 : 1));
    return { total: this.#total, distinct: values.length, values: values.slice(0, valuesMax), without };
  }
}
