/** Selects the headers of a Kafka record that are stored in the journal and passed to the handler. */

import { isUtf8 } from "node:buffer";

import type { KafkaRecord } from "./records.ts";

const TRACE_HEADERS = new Set(["traceparent", "tracestate"]);
/** A longer trace header is invalid, and is omitted. */
const TRACE_BYTES_MAX = 1_024;

/**
 * `selected` has lowercase header names, or "*". Selected headers get a prefix, so that a producer cannot set a header that the handler
 * expects from the server. If a name is repeated, its last value applies.
 */
export function recordHeaders(
  { headers }: KafkaRecord,
  selected: readonly string[],
): Array<[string, string]> {
  const latest = new Map(
    headers.map(([name, value]) => [
      Buffer.from(name ?? [])
        .toString()
        .toLowerCase(),
      value,
    ]),
  );
  const passed: Array<[string, string]> = [];
  for (const [name, value] of latest) {
    const isTrace = TRACE_HEADERS.has(name);
    const isSelected = selected.includes("*") || selected.includes(name);
    if (!isTrace && !isSelected) continue;
    const bytes = Buffer.from(value ?? []);
    const isText = isUtf8(bytes);
    if (isTrace && isText && bytes.length <= TRACE_BYTES_MAX) passed.push([name, bytes.toString()]);
    if (!isSelected) continue;
    passed.push(
      isText
        ? [`kafka.header.${name}`, bytes.toString()]
        : [`kafka.binary-header.${name}`, bytes.toString("base64url")],
    );
  }
  return passed;
}
