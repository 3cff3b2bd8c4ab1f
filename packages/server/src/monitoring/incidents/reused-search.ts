/** Limits the time that incident checks spend on a search that may read all failures. */

import { MINUTE } from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";

/** A result is reused for this multiple of the search's duration, up to a maximum. */
const INTERVAL_FACTOR = 200;
const INTERVAL_MS_MAX = MINUTE;

export type ReusedSearch = { readonly hits: readonly CallSearchHit[]; readonly freshUntil: number };

export async function reuseOrSearch(
  clock: Clock,
  last: ReusedSearch | undefined,
  search: () => Promise<readonly CallSearchHit[]>,
): Promise<ReusedSearch> {
  const began = clock.elapsed();
  if (last !== undefined && began < last.freshUntil) return last;
  const hits = await search();
  const ended = clock.elapsed();
  return { hits, freshUntil: ended + Math.min(INTERVAL_MS_MAX, INTERVAL_FACTOR * (ended - began)) };
}
