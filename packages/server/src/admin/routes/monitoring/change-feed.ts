/**
 * `GET /changes`: notifies clients of changes, so that they refetch only when needed. It sends one JSON line per change, at
 * most twice a second. While nothing changes, it sends an occasional line as a keep-alive.
 *
 * Applying records does no extra work for this route. Each reader polls the log position and one row, so there is no cost
 * without readers.
 */

import { ServerResponse } from "node:http";

import { writtenStreamsOf, type Invocation } from "@holdfast/engine";
import { CHANGE_FEED_HEARTBEAT_MS, type ChangeFeedLine } from "@holdfast/protocol";

import { callPartition, type EngineAccess, type Rpc, SHORT_RPC_TIMEOUT } from "../../../runtime/index.ts";
import { requireExistingCallId } from "../../operations/invocations/invocation-lookup.ts";
import { readQuery, type AdminResponse, type AdminRequest } from "../request-context.ts";

const POLL_MS = 500;
/** The refresh interval for changes outside the invocation's own row, such as its queue position or its callee's step. */
const OTHERS_MS = 5_000;

export async function getChangeFeed(exchange: AdminRequest): Promise<AdminResponse | undefined> {
  const { engine, res, settings } = exchange;
  const { invocation: input } = readQuery(exchange, "invocation");
  const id = input === undefined ? undefined : await requireExistingCallId(engine, input);
  const watch = new Watch(engine, id);
  await watch.start();
  // Clients in this process get a single, unstreamed response.
  if (!(res instanceof ServerResponse)) return { body: watch.line };
  // The client may have disconnected in the meantime.
  if (res.destroyed) return undefined;
  res.writeHead(200, {
    "content-type": "application/x-ndjson",
    "cache-control": "no-store, no-transform",
    // Otherwise nginx buffers short chunks.
    "x-accel-buffering": "no",
  });
  let silentMs = 0;
  const send = (): void => {
    silentMs = 0;
    res.write(`${JSON.stringify(watch.line)}\n`);
  };
  send();
  const timer = setInterval(() => {
    silentMs += POLL_MS;
    const hasChanged = watch.poll();
    // Skip the line if the client is not reading. It receives only the latest line once it catches up.
    if (!res.writableNeedDrain && (hasChanged || silentMs >= CHANGE_FEED_HEARTBEAT_MS)) send();
  }, POLL_MS);
  const end = (): void => void res.end();
  settings.closing?.addEventListener("abort", end);
  if (settings.closing?.aborted === true) end();
  res.once("close", () => {
    clearInterval(timer);
    settings.closing?.removeEventListener("abort", end);
  });
  return undefined;
}

/** Fingerprints of a partition's whole state, and of the watched invocation if the partition has it in memory. */
type Fingerprints = { readonly state: string; readonly row: string };

export const READ_STATE_FINGERPRINTS_RPC: Rpc<string | undefined, Fingerprints> = {
  name: "admin.pulse",
  run: readFingerprints,
};

/** The state includes the engine's health, because reachability and disk status can change without a log record. */
function readFingerprints(engine: EngineAccess, id: string | undefined): Fingerprints {
  const { appliedPosition, status, reason, deploymentsUnreachable } = engine.health();
  const row = id === undefined ? undefined : engine.tables.invocations.peek(id);
  return {
    state: `${appliedPosition} ${status} ${reason} ${deploymentsUnreachable.join(" ")}`,
    row: row === undefined ? "" : rowFingerprint(row),
  };
}

class Watch {
  readonly #engine: EngineAccess;
  readonly #id: string | undefined;
  /** The latest fingerprints of each other partition, and the partitions that have not responded to the latest poll yet. */
  readonly #others: Fingerprints[] = [];
  readonly #pending = new Set<number>();
  #state = "";
  #row = "";
  #checkedAt = 0;
  #changes = 0;
  #ofInvocation = 0;

  constructor(engine: EngineAccess, id: string | undefined) {
    this.#engine = engine;
    this.#id = id;
  }

  async start(): Promise<void> {
    await this.#pollOthers();
    ({ state: this.#state, row: this.#row } = this.#fingerprints());
  }

  get line(): ChangeFeedLine {
    const changes = this.#changes;
    return this.#id === undefined ? { changes } : { changes, invocation: this.#ofInvocation };
  }

  /** Returns true if something has changed since the last poll. */
  poll(): boolean {
    const { state, row } = this.#fingerprints();
    void this.#pollOthers();
    this.#checkedAt += POLL_MS;
    if (state === this.#state) return false;
    this.#state = state;
    this.#changes += 1;
    if (row !== this.#row || (this.#checkedAt >= OTHERS_MS && row !== "")) {
      this.#row = row;
      this.#checkedAt = 0;
      this.#ofInvocation += 1;
    }
    return true;
  }

  #fingerprints(): Fingerprints {
    const all = [readFingerprints(this.#engine, this.#id), ...Object.values(this.#others)];
    return { state: all.map(({ state }) => state).join(), row: all.map(({ row }) => row).join("") };
  }

  /** A partition that stops responding counts as a change, so that clients refetch the health report. */
  async #pollOthers(): Promise<void> {
    const engine = this.#engine;
    const poll = async (other: number): Promise<void> => {
      this.#pending.add(other);
      const response = callPartition(engine, other, READ_STATE_FINGERPRINTS_RPC, this.#id, SHORT_RPC_TIMEOUT);
      this.#others[other] = await response.catch(() => ({ state: "unavailable", row: "" }));
      this.#pending.delete(other);
    };
    await Promise.all(engine.tables.partitions.others.filter((other) => !this.#pending.has(other)).map(poll));
  }
}

/** Returns a fingerprint that changes whenever something happens to the invocation. */
function rowFingerprint(row: Readonly<Invocation>): string {
  const { status, modifiedAt, attempt, journalLength, retryCount, events } = row;
  return [
    status,
    modifiedAt,
    attempt,
    journalLength,
    retryCount,
    events.at(-1)?.at,
    writtenStreamsOf(row)?.length,
  ].join(" ");
}
