/**
 * Generates values for the `claim` column and recognizes this engine's own claims. The format is ENGINE:RUN:NUMBER.
 *
 * An engine that runs on a copy of the log has the same ENGINE. To tell the two apart, each process has a random RUN and
 * records every NUMBER in its log before using it. A claim created after the copy was made therefore appears in only one of
 * the two logs. The record of a run is never removed, because a rejected row can keep its claim indefinitely.
 */

import { randomUUID } from "node:crypto";

import { readRestoreHistory, activeRestoreWindowMs } from "@holdfast/engine";

import { readDocument, type EngineAccess } from "../../runtime/index.ts";

/**
 * Describes which claims belong to this engine: those that start with `engine`, except for a claim whose number is higher
 * than its run's entry in `copies`. Such a claim was made by an engine that runs on a copy of the log.
 */
export type OwnOutboxClaims = { readonly engine: string; readonly copies: ReadonlyMap<string, string> };

const ENGINE_ID = "outbox/engine";
const RUNS = "outbox/run/";
/** Numbers have a fixed width, so that they compare as strings. */
const DIGITS = 15;
const NO_NUMBER = "0".repeat(DIGITS);

export class OutboxClaimIssuer {
  readonly #engine: EngineAccess;
  readonly #run = randomUUID();
  #count = 0;
  /**
   * The runs in which claims from a copy of the log were found. Maps each ENGINE:RUN to the last NUMBER that this engine's
   * own log contains for it.
   */
  readonly #copies = new Map<string, string>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  get claimant(): OwnOutboxClaims {
    return { engine: readDocument(this.#engine.tables, ENGINE_ID) ?? "", copies: this.#copies };
  }

  async ensureEngineId(): Promise<void> {
    if (this.claimant.engine === "") await this.#store(ENGINE_ID, randomUUID());
  }

  /** Resolves with a new claim once it is durable. */
  async next(): Promise<string> {
    const number = String(++this.#count).padStart(DIGITS, "0");
    await this.#store(RUNS + this.#run, number);
    return `${this.claimant.engine}:${this.#run}:${number}`;
  }

  /**
   * Returns true for this engine's claims. If the claim was made by a copy, `claimant` is updated to exclude it, so that the
   * copy's rows do not fill the next page.
   */
  isOwn(claim: string): boolean {
    const { engine } = this.claimant;
    if (!claim.startsWith(engine)) return false;
    const [, run, number] = /^:([\w-]+):(\d+)$/.exec(claim.slice(engine.length)) ?? [];
    // Earlier versions wrote ENGINE:UUID.
    if (run === undefined || number === undefined) return true;
    const last = this.lastNumberOf(run);
    if (number <= last || this.#hasReplacedOriginal()) return true;
    this.#copies.set(`${engine}:${run}`, last);
    return false;
  }

  /** Returns the last NUMBER that this engine's log contains for a run. */
  lastNumberOf(run: string): string {
    return readDocument(this.#engine.tables, RUNS + run) ?? NO_NUMBER;
  }

  /**
   * Restored data with a restore window takes rows only after an operator has activated it in place of the original. It then keeps
   * the original's claims, because a row that the original had started must get the same ID again.
   */
  #hasReplacedOriginal(): boolean {
    const { tables } = this.#engine;
    return activeRestoreWindowMs(tables) > 0 && readRestoreHistory(tables) !== undefined;
  }

  async #store(key: string, text: string): Promise<void> {
    await this.#engine.propose({ kind: "keep-documents" }, [{ key, text }]);
  }
}

export function hasUsedOutbox(tables: EngineAccess["tables"]): boolean {
  return readDocument(tables, ENGINE_ID) !== undefined;
}
