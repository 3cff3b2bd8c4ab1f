/** Skips the gaps that cancelled invocations leave in an inbox. */
import { inboxKey, type Tables } from "./tables.ts";

/** The number of empty positions after which one range scan is cheaper than further lookups. */
const LOOKUPS_MAX = 64;

/** Returns the first occupied sequence number with `from <= n < tail`, or `tail` if there is none. */
export function nextOccupied(tables: Tables, inbox: string, from: number, tail: number): number {
  let misses = 0;
  for (let seq = from; seq < tail;) {
    const key = inboxKey(inbox, seq);
    if (tables.inbox.get(key) !== undefined) return seq;
    seq += 1;
    misses += 1;
    // The store replaces unpaired surrogates, so a scan would return such keys in a different order.
    if (misses % LOOKUPS_MAX !== 0 || !inbox.isWellFormed()) continue;
    const [found] = tables.inbox.scan(key, inboxKey(inbox, tail), 1);
    if (found === undefined) break;
    // The range can include rows of an object whose key starts with this inbox's name.
    const next = Number(found[0].slice(inbox.length + 1));
    if (Number.isInteger(next) && found[0] === inboxKey(inbox, next)) return next;
  }
  return tail;
}
