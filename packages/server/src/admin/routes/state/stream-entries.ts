/** `GET /streams/entries`, which reads one page of a stream in the stream's partition. */

import { oldestOffset, remoteOwnerOfStream, streamKey, type StreamPageEntry } from "@holdfast/engine";
import type { StreamEntriesPage, StreamEntryInfo } from "@holdfast/protocol";

import { required } from "../../../base/index.ts";
import { validateScope } from "../../../ingress/index.ts";
import { callPartition, requireStreamName, type Rpc } from "../../../runtime/index.ts";
import { whenDurable } from "../../operations/journal/cooperative-work.ts";
import { previewStreamItem } from "../../operations/values/value-preview.ts";
import {
  countParam,
  parsePageSize,
  readQuery,
  type AdminRequest,
  type AdminResponse,
} from "../request-context.ts";

/** A page ends once it has examined this many entries or bytes, including those of withdrawn items. */
const SCANNED_ENTRIES_MAX = 10_000;
const SCANNED_BYTES_MAX = 1024 * 1024;

type EntriesRequest = { readonly key: string; readonly from: number; readonly limit: number };

export async function listStreamEntries(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { name, scope, limit, cursor } = readQuery(exchange, "name", "scope", "limit", "cursor");
  const key = streamKey({
    name: requireStreamName(required(name, "name")),
    ...validateScope(scope || undefined),
  });
  const from = countParam(cursor, "cursor", 0, Number.MAX_SAFE_INTEGER);
  const owner = remoteOwnerOfStream(engine.tables, key);
  return {
    body: await callPartition(engine, owner, STREAM_ENTRIES_RPC, { key, from, limit: parsePageSize(limit) }),
  };
}

/** Reads the page in one tick, so retention cannot change the stream in between. */
export const STREAM_ENTRIES_RPC: Rpc<EntriesRequest, StreamEntriesPage> = {
  name: "admin.stream-entries",
  run(engine, { key, from, limit }) {
    const { sequences } = engine.tables;
    const stream = sequences.streams.get(key);
    if (stream === undefined) return { items: [], startOffset: 0, endOffset: 0 };
    const [startOffset, endOffset] = [oldestOffset(stream), stream.next];
    let [offset, bytes] = [Math.max(from, startOffset), 0];
    const to = Math.min(endOffset, offset + SCANNED_ENTRIES_MAX);
    const items: StreamEntryInfo[] = [];
    while (offset < to && items.length < limit && bytes < SCANNED_BYTES_MAX) {
      for (const entry of sequences.read(stream, offset, Math.min(to, offset + limit - items.length))) {
        if (entry.kind !== "item" || !stream.withdrawn.has(entry.tag)) items.push(entryInfo(entry, offset));
        bytes += entry.value.length;
        offset += 1;
      }
    }
    const more = offset < endOffset && { nextCursor: String(offset) };
    return whenDurable(engine, { items, startOffset, endOffset, ...more });
  },
};

function entryInfo({ kind, writer: invocationId, value }: StreamPageEntry, offset: number): StreamEntryInfo {
  switch (kind) {
    case "item":
      return { offset, invocationId, type: kind, value: previewStreamItem(value) };
    case "recorded":
    case "stopped":
    case "withdrawn":
      return { offset, invocationId, type: kind };
    case "execution-failed":
      return { offset, invocationId, type: "failed" };
    default:
      return { offset, invocationId, type: "end", outcome: kind };
  }
}
