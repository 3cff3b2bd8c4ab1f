/** `GET /backup`: streams a backup of the running server as it is created. */

import { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

import { HoldfastError } from "@holdfast/protocol";

import { recordExport, readQuery, type AdminRequest } from "../request-context.ts";

/**
 * How long the client may go without reading. An unfinished backup blocks other backups, and makes changed store pages take
 * up extra space.
 */
const READER_MS_MAX = 10 * 60_000;

export async function getBackup(exchange: AdminRequest): Promise<undefined> {
  readQuery(exchange);
  const { res, settings } = exchange;
  if (settings.backup === undefined || !(res instanceof ServerResponse)) {
    throw new HoldfastError("backup-unavailable", { reason: "this server does not support backups" });
  }
  await using backup = await settings.backup();
  recordExport(exchange, "make backup", "all data");
  if (res.destroyed) return;
  res.writeHead(200, {
    "content-type": "application/x-tar",
    "content-length": backup.bytes,
    "cache-control": "no-store",
  });
  try {
    // If the backup fails, the connection closes before the announced length, so the client can detect the failure.
    const contents = withStallTimeout(backup.contents, () => {
      res.destroy(new Error("A backup was aborted because the client read no data for 10 minutes"));
    });
    await pipeline(Readable.from(contents, { highWaterMark: 1 }), res);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_STREAM_PREMATURE_CLOSE") throw error;
  }
}

/** Yields the pieces, and calls `onStalled` if the consumer does not request the next piece in time. */
export async function* withStallTimeout(
  chunks: AsyncIterable<Uint8Array>,
  onStalled: () => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const chunk of chunks) {
    const timer = setTimeout(onStalled, READER_MS_MAX);
    try {
      yield chunk;
    } finally {
      clearTimeout(timer);
    }
  }
}
