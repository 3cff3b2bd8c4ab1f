/** The parts of the outbox that exist only with several partitions. The outbox itself runs in partition 0. */

import { COORDINATOR_ID, callRoutingKey, type DocumentChange, type ApplyOutcome } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import {
  readDocument,
  type Engine,
  type EngineAccess,
  listDocuments,
  type RpcChannel,
  type Rpc,
} from "../../runtime/index.ts";
import { rejectionToError } from "../outcome-response.ts";
import {
  parseOutboxHandler,
  findOutboxKeyOwner,
  type KeyOwnerCall,
  type OutboxRejection,
  type OutboxTarget,
} from "./row-rejection.ts";

const REPLIES = "outbox/replies/";
/** How long a round waits for the other partitions, and how often it checks for their replies, in ms. */
const [REPLIED_MS, POLL_MS] = [10_000, 2];
const RELEASE_MS = 1_000;

const KEY_OWNERS: Rpc<OutboxTarget[], Array<KeyOwnerCall | undefined>> = { name: "outbox-key-owners" };
/** Returns how long ago `OutboxConsumer.checkedUntil` was, in ms, because the clocks of two partitions can differ. */
export const OUTBOX_POLL_AGE_RPC: Rpc<undefined, number> = { name: "outbox-checked-ago" };

export function outboxReplyDocKey(receipt: string): string {
  return REPLIES + receipt;
}

/**
 * Waits until the other partitions have replied to all rows. Removes the receipts of the rejected rows, so that those rows are
 * not deleted, and returns the reasons by receipt. Throws if a reply is overdue, in which case a later call resumes the wait.
 */
export async function awaitSqlOutboxReplies(
  engine: EngineAccess,
): Promise<ReadonlyMap<string, OutboxRejection>> {
  const { tables } = engine;
  const rejections = new Map<string, OutboxRejection>();
  const removals: DocumentChange[] = [];
  const until = engine.now() + REPLIED_MS;
  // One round leaves at most `OUTBOX_BATCH_ROWS` of these documents.
  for (const { key } of listDocuments(tables, REPLIES, 2 ** 30)) {
    while (readDocument(tables, key) === "") {
      if (engine.now() > until) throw new Error("Another partition has not yet accepted its rows");
      await engine.delay(POLL_MS);
    }
    const outcome = JSON.parse(readDocument(tables, key) ?? "") as ApplyOutcome;
    removals.push({ key, text: undefined });
    if (outcome.ok) continue;
    const receipt = key.slice(REPLIES.length);
    const { code, message } = rejectionToError(outcome);
    rejections.set(receipt, { code, message });
    removals.push({ key: receipt, text: undefined });
  }
  if (removals.length === 0) return rejections;
  const outcome = await engine.propose({ kind: "keep-documents" }, removals);
  if (!outcome.ok) throw rejectionToError(outcome);
  return rejections;
}

/** Returns `findOutboxKeyOwner` for these rows, extended to the other partitions. Throws if one that may hold a key is unavailable. */
export async function outboxKeyOwnerCallLookup(
  engine: EngineAccess,
  rows: readonly OutboxTarget[],
): Promise<(row: OutboxTarget) => KeyOwnerCall | undefined> {
  const { partitions } = engine.tables;
  const remote = new Map<OutboxTarget, KeyOwnerCall>();
  for (const partition of partitions.others) {
    const own = rows.filter((row) => {
      const { key = "", scope, idempotencyKey } = row;
      if (key === "" && idempotencyKey === undefined) return false;
      const call = { service: parseOutboxHandler(row).service, scope, idempotencyKey };
      const routingKeys = [key, ""].map((each) =>
        callRoutingKey(partitions.placement, { ...call, key: each }),
      );
      return routingKeys.some((each) => partitions.remoteOwnerAt(each) === partition);
    });
    if (own.length === 0) continue;
    const targets = own.map(({ handler, key, scope, idempotencyKey }) => ({
      handler,
      key,
      scope,
      idempotencyKey,
    }));
    const owners = await engine.partitions?.call(partition, KEY_OWNERS, targets);
    for (const [at, row] of own.entries()) {
      const owner = owners?.[at];
      if (owner !== undefined) remote.set(row, owner);
    }
  }
  return (row) => findOutboxKeyOwner(engine, row) ?? remote.get(row);
}

/** Serves the outbox from another partition, and releases that partition's keys as the outbox advances. */
export function serveOutboxToPartitions(
  engine: Engine,
  calls: RpcChannel,
  onInternalError: (error: unknown) => void,
): Disposable {
  calls.serve(KEY_OWNERS, async (rows) => {
    const owners = rows.map((row) => findOutboxKeyOwner(engine, row));
    await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
    return owners;
  });
  const release = async (): Promise<void> => {
    const sentAt = engine.now();
    engine.releaseKeys(
      sentAt - (await calls.call(COORDINATOR_ID, OUTBOX_POLL_AGE_RPC, undefined, { timeoutMs: RELEASE_MS })),
    );
  };
  // The keys stay while partition 0 is unavailable.
  const report = (error: unknown): void =>
    error instanceof HoldfastError ? undefined : onInternalError(error);
  const timer = setInterval(() => void release().catch(report), RELEASE_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
