/**
 * Lets a client repeat a command whose response was lost, even on another replica. The transaction that accepts the command also
 * stores its result. A repetition skips that transaction and continues from there, so it reports the first copy's outcome.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";

import type { DbReader, DbTransaction, SlipwayDb } from "../database/database.ts";
import { deleteRecord, getRecord, putRecord } from "../database/named-records.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";

const DAY_MS = 86_400_000;
const PREFIX = "requests/";
/** The maximum number of expired records that one command deletes. */
const PRUNED_MAX = 20;

type Deps = Pick<OperationDeps, "database" | "secrets" | "clock">;

/** Stored encrypted, because a result can be a new token. */
interface Acceptance {
  readonly at: number;
  readonly inputDigest: string;
  readonly reads: Record<string, unknown>;
  readonly result?: unknown;
}

interface RequestContext extends Pick<Acceptance, "inputDigest" | "reads"> {
  readonly deps: Deps;
  readonly id: string;
}

const current = new AsyncLocalStorage<RequestContext>();

/** Requests with the same `identity` within a day are copies, and must have the same `input`. */
export interface KeyedRequest {
  readonly identity: unknown;
  readonly input: unknown;
}

export async function runIdempotently<Result>(
  deps: Deps,
  { identity, input }: KeyedRequest,
  command: () => Promise<Result>,
): Promise<Result> {
  const request = { deps, id: digest(identity), inputDigest: digest(input), reads: {} };
  return current.run({ ...request, ...(await findAcceptance(deps.database.read, request)) }, command);
}

/** Wraps a read or check that precedes `acceptOnce` and that the command itself can invalidate. The value must be JSON. */
export async function readOnce<Value>(name: string, read: () => Promise<Value>): Promise<Value> {
  const reads = current.getStore()?.reads ?? {};
  return (reads[name] ??= await read()) as Value;
}

/** Runs the one transaction that accepts a command, unless a copy of the request has committed it. The result must be JSON. */
export function acceptOnce<Result>(
  database: SlipwayDb,
  accept: (change: DbTransaction) => Promise<Result>,
): Promise<Result> {
  const request = current.getStore();
  if (request === undefined) return database.change(accept);
  const { deps, id, inputDigest, reads } = request;
  return database.change(async (change) => {
    const earlier = await findAcceptance(change, request);
    if (earlier !== undefined) return earlier.result as Result;
    const result = await accept(change);
    const sealed = deps.secrets.seal(
      JSON.stringify({ at: deps.clock.now(), inputDigest, reads, result }),
      id,
    );
    await putRecord(change, dayPrefix(deps, 0) + id, sealed);
    const expired = await change
      .selectFrom("namedRecord")
      .select("name")
      .where("name", ">", PREFIX)
      .where("name", "<", dayPrefix(deps, -1))
      .limit(PRUNED_MAX)
      .execute();
    for (const { name } of expired) await deleteRecord(change, name);
    return result;
  });
}

async function findAcceptance(
  reader: DbReader,
  { deps, id, inputDigest }: RequestContext,
): Promise<Acceptance | undefined> {
  // The previous leader's clock may already have reached the next day.
  for (const offset of [0, -1, 1]) {
    const sealed = await getRecord<string>(reader, dayPrefix(deps, offset) + id);
    if (sealed === undefined) continue;
    const acceptance = JSON.parse(deps.secrets.open(sealed, id)) as Acceptance;
    // The engine keeps its keys for a day. A later repetition would start a second invocation with the first one's IDs.
    if (deps.clock.now() - acceptance.at >= DAY_MS) continue;
    if (acceptance.inputDigest === inputDigest) return acceptance;
    throw new RefusedError(
      "conflict",
      "This Idempotency-Key was used for a different request. Use a new key.",
    );
  }
  return undefined;
}

function dayPrefix({ clock }: Deps, offsetDays: number): string {
  return `${PREFIX}${new Date(clock.now() + offsetDays * DAY_MS).toISOString().split("T")[0]}/`;
}

function digest(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("base64url");
}
