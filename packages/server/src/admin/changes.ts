/**
 * `GET /changes`: notifies clients of changes, so that they refetch only when needed. It sends one JSON line per change, at
 * most twice a second. While nothing changes, it sends an occasional line as a keep-alive.
 *
 * Applying records does no extra work for this route. Each reader polls the log position and one row, so there is no cost
 * without readers.
 */

import { ServerResponse } from "node:http";

import type { Invocation } from "@holdfast/engine";
import { CHANGES_ALIVE_MS, type ChangeLine } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { requireInvocation } from "./invocations/invocation-lookup.ts";

const LOOK_MS = 500;
/** The refresh interval for changes outside the invocation's own row, such as its queue position or its callee's step. */
const OTHERS_MS = 5_000;

export function getChanges(exchange: AdminExchange): AdminAnswer | undefined {
  const { engine, res, settings } = exchange;
  const { invocation: given } = readQuery(exchange, "invocation");
  const id = given === undefined ? undefined : requireInvocation(engine, given).id;
  const watch = new Watch(engine, id);
  // Clients in this process get a single, unstreamed response.
  if (!(res instanceof ServerResponse)) return { body: watch.line };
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
    silentMs += LOOK_MS;
    const hasChanged = watch.look();
    // Skip the line if the client is not reading. It receives only the latest line once it catches up.
    if (!res.writableNeedDrain && (hasChanged || silentMs >= CHANGES_ALIVE_MS)) send();
  }, LOOK_MS);
  const end = (): void => void res.end();
  settings.closing?.addEventListener("abort", end);
  res.once("close", () => {
    clearInterval(timer);
    settings.closing?.removeEventListener("abort", end);
  });
  return undefined;
}

class Watch {
  readonly #engine: EngineAccess;
  readonly #id: string | undefined;
  #position: number;
  #health: string;
  #row: string;
  #lookedAt = 0;
  #changes = 0;
  #ofInvocation = 0;

  constructor(engine: EngineAccess, id: string | undefined) {
    this.#engine = engine;
    this.#id = id;
    this.#position = engine.health().appliedPosition;
    this.#health = this.#healthNow();
    this.#row = this.#rowNow();
  }

  get line(): ChangeLine {
    const changes = this.#changes;
    return this.#id === undefined ? { changes } : { changes, invocation: this.#ofInvocation };
  }

  /** Returns true if something has changed since the last poll. */
  look(): boolean {
    const health = this.#healthNow();
    const { appliedPosition } = this.#engine.health();
    this.#lookedAt += LOOK_MS;
    if (appliedPosition === this.#position && health === this.#health) return false;
    this.#position = appliedPosition;
    this.#health = health;
    this.#changes += 1;
    const row = this.#rowNow();
    if (row !== this.#row || (this.#lookedAt >= OTHERS_MS && row !== "")) {
      this.#row = row;
      this.#lookedAt = 0;
      this.#ofInvocation += 1;
    }
    return true;
  }

  /**
   * Returns a fingerprint of the engine's health. It is polled separately, because reachability and disk status can change
   * without a log record.
   */
  #healthNow(): string {
    const { status, reason, deploymentsUnreachable } = this.#engine.health();
    return `${status} ${reason} ${deploymentsUnreachable.join(" ")}`;
  }

  #rowNow(): string {
    const row = this.#id === undefined ? undefined : this.#engine.tables.invocations.peek(this.#id);
    return row === undefined ? "" : shapeOf(row);
  }
}

/** Returns a fingerprint that changes whenever something happens to the invocation. */
function shapeOf(row: Readonly<Invocation>): string {
  const { status, modifiedAt, attempt, journalLength, retryCount, events, extras } = row;
  return [
    status,
    modifiedAt,
    attempt,
    journalLength,
    retryCount,
    events.at(-1)?.at,
    extras?.streams?.length,
  ].join(" ");
}
