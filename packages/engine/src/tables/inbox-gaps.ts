/** Skips the gaps that cancelled invocations leave in an inbox. */
import { inboxKey, type Tables } from "./tables.ts";

/** The number of empty positions after which range scans are cheaper than further lookups. */
const LOOKUPS_MAX = 64;
/** A scan reads every recently deleted row in its range, so the range is at most this multiple of the gap found so far. */
const SCAN_FACTOR = 4;

/** Returns the first occupied sequence number with `from <= n < tail`, or `tail` if there is none. */
export function nextUsedInboxSeq(tables: Tables, inbox: string, from: number, tail: number): number {
  // The store replaces unpaired surrogates, so a scan would return such keys in a different order.
  let lookups = inbox.isWellFormed() ? LOOKUPS_MAX : Number.POSITIVE_INFINITY;
  for (let seq = from; seq < tail;) {
    const key = inboxKey(inbox, seq);
    if (lookups > 0) {
      if (tables.inbox.get(key) !== undefined) return seq;
      seq += 1;
      lookups -= 1;
      continue;
    }
    const end = Math.min(tail, seq + (seq - from) * SCAN_FACTOR);
    const [found] = tables.inbox.scan(key, inboxKey(inbox, end), 1);
    if (found === undefined) {
      seq = end;
      continue;
    }
    const next = Number(found[0].slice(inbox.length + 1));
    if (Number.isInteger(next) && found[0] === inboxKey(inbox, next)) return next;
    // The row belongs to an object whose key starts with this inbox's name.
    lookups = LOOKUPS_MAX;
  }
  return tail;
}
