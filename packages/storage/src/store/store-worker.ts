/** The store's thread. It collects the writes of a commit in one transaction, and replies once the transaction is durable. */

import { parentPort, workerData, type MessagePort } from "node:worker_threads";

import { errorMessage } from "../error-message.ts";
import { BlockAssembler, type BlockSlice } from "./block-slices.ts";
import { StoreCorruptError, type StoreDamageReport } from "./checkpoint-store.ts";
import { toCorruptError } from "./store-damage.ts";
import { StoreWriter } from "./store-writer.ts";

export type StoreWorkerRequest =
  | { readonly kind: "write"; readonly slice: BlockSlice }
  | { readonly kind: "commit"; readonly appliedPosition: number; readonly format: number }
  /** Discards the writes since the last commit. This request gets no reply. */
  | { readonly kind: "abandon" }
  | { readonly kind: "settle" }
  /** Shrinks the file, however few pages are free. This request gets no reply. */
  | { readonly kind: "make-room" }
  /** Starts a copy of the file with the descriptor `file`. It must be sent between commits. */
  | { readonly kind: "copy"; readonly file: number }
  | { readonly kind: "copy-next" }
  /** This request gets no reply. */
  | { readonly kind: "copy-end" }
  | { readonly kind: "close" };

/** The replies to requests, in request order. Some requests get no reply. */
export type StoreWorkerReply =
  /** A slice has left the queue. If it could not be written, the commit fails. */
  | { readonly kind: "written"; readonly bytes: number }
  | { readonly kind: "committed" }
  /** `damage` is set if the store is damaged. */
  | { readonly kind: "failed"; readonly message: string; readonly damage?: StoreDamageReport }
  | { readonly kind: "settled" }
  /** `started` is undefined if a query currently prevents the copy. */
  | {
      readonly kind: "copy";
      readonly started: { readonly appliedPosition: number; readonly bytes: number } | undefined;
    }
  /** The next block, or the hash of the whole copy at the end. */
  | { readonly kind: "copied"; readonly next: Uint8Array<ArrayBuffer> | string };

/** The pause between steps of shrinking the file, in milliseconds, so that commits take priority. */
const SHRINK_PAUSE_MS = 20;

export type StoreWorkerOptions = { readonly path: string; readonly fileBytesMax: number | undefined };

const assembler = new BlockAssembler();

function writeSlice(writer: StoreWriter, slice: BlockSlice): void {
  const block = assembler.add(slice);
  if (block !== undefined) writer.write(block);
}

function main(port: MessagePort, options: StoreWorkerOptions): void {
  let writer: StoreWriter | undefined;
  /** Set when the commit in progress can no longer succeed. */
  let failure: Extract<StoreWorkerReply, { kind: "failed" }> | undefined;

  const opened = (): StoreWriter => (writer ??= new StoreWriter(options.path, options.fileBytesMax));
  const attempt = (step: (writer: StoreWriter) => void): void => {
    if (failure !== undefined) return;
    try {
      step(opened());
    } catch (error) {
      failure = toFailureReply(error, options.path);
      writer?.rollback();
    }
  };

  let shrinking: NodeJS.Timeout | undefined;
  const shrinkSoon = (): void => {
    clearTimeout(shrinking);
    shrinking = setTimeout(() => {
      // Do not clear the failure of a commit in progress. It must reach the caller.
      if (failure !== undefined) return;
      attempt((open) => (open.shrink() ? shrinkSoon() : undefined));
      // Shrinking is optional, so ignore its failure. It starts again after the next commit.
      failure = undefined;
    }, SHRINK_PAUSE_MS);
  };

  port.on("message", (request: StoreWorkerRequest) => {
    switch (request.kind) {
      case "write": {
        const bytes = request.slice.bytes.length;
        attempt((open) => writeSlice(open, request.slice));
        return port.postMessage({ kind: "written", bytes } satisfies StoreWorkerReply);
      }
      case "commit": {
        attempt((open) => open.commit(request.appliedPosition, request.format));
        const reply: StoreWorkerReply = failure ?? { kind: "committed" };
        failure = undefined;
        port.postMessage(reply);
        return;
      }
      case "abandon":
        failure = undefined;
        writer?.rollback();
        return;
      case "settle":
        attempt((open) => open.settle());
        // The WAL checkpoint is optional, so ignore its failure. If the disk is really failing, the next commit reports it.
        failure = undefined;
        port.postMessage({ kind: "settled" } satisfies StoreWorkerReply);
        return shrinkSoon();
      case "make-room":
        writer?.requestShrink();
        return shrinkSoon();
      case "copy":
      case "copy-next":
        return handleCopy(port, request, opened, options.path);
      case "copy-end":
        writer?.endCopy();
        // Resume shrinking, which was suspended during the copy.
        return shrinkSoon();
      case "close":
        clearTimeout(shrinking);
        writer?.close();
        port.close();
    }
  });
}

/** Handles a copy request. A failed copy does not fail the commit in progress. */
function handleCopy(
  port: MessagePort,
  request: Extract<StoreWorkerRequest, { readonly kind: "copy" | "copy-next" }>,
  opened: () => StoreWriter,
  path: string,
): void {
  let reply: StoreWorkerReply;
  try {
    reply =
      request.kind === "copy"
        ? { kind: "copy", started: opened().beginCopy(request.file) }
        : { kind: "copied", next: opened().copyNext() };
  } catch (error) {
    reply = toFailureReply(error, path);
  }
  port.postMessage(
    reply,
    reply.kind === "copied" && typeof reply.next !== "string" ? [reply.next.buffer] : [],
  );
}

function toFailureReply(error: unknown, path: string): Extract<StoreWorkerReply, { kind: "failed" }> {
  const reason = toCorruptError(error, path, { table: "(pages)" });
  const message = errorMessage(reason);
  return reason instanceof StoreCorruptError
    ? { kind: "failed", message, damage: reason.report }
    : { kind: "failed", message };
}

if (parentPort === null) throw new Error("Cannot run the store writer: not in a worker thread");
main(parentPort, workerData as StoreWorkerOptions);
