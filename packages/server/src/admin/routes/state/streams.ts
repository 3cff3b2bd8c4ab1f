/** The `/streams` routes, which list and delete streams. */

import {
  oldestOffset,
  remoteOwnerOfStream,
  splitStreamKey,
  streamKey,
  type StreamRow,
} from "@holdfast/engine";
import {
  STREAMS_PER_DELETE_MAX,
  type DeleteStreamsResponse,
  type StreamInfo,
  type StreamRef,
} from "@holdfast/protocol";

import { invalidRequest, toIso } from "../../../base/index.ts";
import { rejectionToError, validateScope } from "../../../ingress/index.ts";
import { callAllPartitions, callPartition, type Rpc, requireStreamName } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../../operations/access/operator-auth.ts";
import {
  sumBy,
  compareStrings,
  mergePartitionPages,
  type PartitionPage,
  MAX_KEY_SUFFIX,
} from "../../operations/pagination/merge-pages.ts";
import { jsonBody, readQuery, type AdminResponse, type AdminRequest } from "../request-context.ts";
import { keyToCursor, keyRangeAfterCursor, scanRows, type KeyScanRange } from "../row-scan.ts";

export async function listStreams(exchange: AdminRequest): Promise<AdminResponse> {
  const { prefix = "", scope, ...paging } = readQuery(exchange, "prefix", "scope", "limit", "cursor");
  if (scope !== "") validateScope(scope);
  const from = scope === undefined ? "streams/" : streamKey({ name: prefix, scope });
  const scan = keyRangeAfterCursor([from, from + MAX_KEY_SUFFIX], paging);
  const runs = await callAllPartitions(exchange.engine, LIST_STREAMS_RPC, { ...scan, prefix });
  return { body: mergePartitionPages(runs, scan.limit, compareStrings, keyToCursor) };
}

export const LIST_STREAMS_RPC: Rpc<
  KeyScanRange & { readonly prefix: string },
  PartitionPage<string, StreamInfo>
> = {
  name: "admin.streams",
  run: (engine, { from, to, limit, prefix }) =>
    scanRows(engine, engine.tables.sequences.streams.each(from, to), limit, (key, row) => {
      const stream = splitStreamKey(key);
      const isDeleted = row.pages.length === 0 && row.writers.size === 0;
      return isDeleted || !stream.name.startsWith(prefix) ? [] : [streamInfo(stream, row)];
    }),
};

function streamInfo(stream: StreamRef, row: Readonly<StreamRow>): StreamInfo {
  const newest = row.pages.at(-1);
  return {
    ...stream,
    entries: row.next - oldestOffset(row),
    bytes: row.bytes,
    writers: row.writers.size,
    createdAt: toIso(row.createdAt),
    ...(newest === undefined ? {} : { writtenAt: toIso(newest.lastAt) }),
    ...(row.retentionMs === 0 ? {} : { retentionMs: row.retentionMs }),
  };
}

/** Runs in the partition of the streams, which also stores the audit entry. */
export const DELETE_STREAMS_RPC: Rpc<
  { readonly keys: readonly string[]; readonly operator: OperatorInfo },
  DeleteStreamsResponse
> = {
  name: "admin.delete-streams",
  async run(engine, { keys }) {
    const writers = sumBy(keys, (key) => engine.tables.sequences.streams.get(key)?.writers.size ?? 0);
    const outcome = await engine.propose({ kind: "trim-streams", keys, cause: "operator" });
    if (!outcome.ok) throw rejectionToError(outcome);
    return { deleted: outcome.detail?.removed ?? 0, writers };
  },
};

export async function deleteStreamsRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine, operator } = exchange;
  readQuery(exchange);
  const requested = new Set(readStreams(jsonBody(exchange)).map(streamKey));
  const byOwner = Map.groupBy(requested, (key) => remoteOwnerOfStream(engine.tables, key));
  const results = await Promise.all(
    Array.from(byOwner, ([owner, keys]) =>
      callPartition(engine, owner, DELETE_STREAMS_RPC, { keys, operator }),
    ),
  );
  const body: DeleteStreamsResponse = {
    deleted: sumBy(results, ({ deleted }) => deleted),
    writers: sumBy(results, ({ writers }) => writers),
  };
  return { body };
}

/** Rejects unknown fields, because a misspelled scope would select a different stream. */
function readStreams(body: unknown): StreamRef[] {
  const problem = `the body must be {"streams": [{"name", "scope"?}]}, with at most ${STREAMS_PER_DELETE_MAX} streams`;
  const { streams, ...others } = (body ?? {}) as Record<string, unknown>;
  if (!Array.isArray(streams) || streams.length > STREAMS_PER_DELETE_MAX || Object.keys(others).length > 0)
    throw invalidRequest(problem, { field: "streams" });
  return streams.map((stream: unknown) => {
    const { name, scope = "", ...rest } = (stream ?? {}) as Record<string, unknown>;
    if (typeof name !== "string" || typeof scope !== "string" || Object.keys(rest).length > 0)
      throw invalidRequest(problem, { field: "streams" });
    return { name: requireStreamName(name), ...validateScope(scope || undefined) };
  });
}
