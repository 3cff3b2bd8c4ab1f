import { setTimeout as sleep } from "node:timers/promises";

import type { MysqlAddress } from "../../database/mysql/address.ts";
import { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import { DB_REPLICAS_TABLE } from "../../database/mysql/ownership.ts";
import { SELECT_PASSIVE_RECORD } from "../../database/restore-records.ts";

const POLL_MS = 250;

export interface AnnouncedLeader {
  readonly term: number;
  /** Empty before the first election, and while the leader hands over. */
  readonly url: string;
  /** Aborts when another term is announced. */
  readonly signal: AbortSignal;
}

/**
 * Follows the leader that the database names. The engine also knows the leader, but a replica that hands over must find its
 * successor after its own engine has closed.
 */
export class LeaderWatch {
  /** The last known leader. It stays set during an outage of the database. */
  leader: AnnouncedLeader | undefined = undefined;
  isDatabaseAvailable = true;
  /** Undefined until the first read. Active data never becomes passive, so false is final. */
  isPassive: boolean | undefined = undefined;
  readonly #address: MysqlAddress;

  constructor(address: MysqlAddress) {
    this.#address = address;
  }

  async follow(signal: AbortSignal): Promise<void> {
    await using database = new AutocommitClient(this.#address);
    for (let ended = new AbortController(); !signal.aborted; await sleep(POLL_MS)) {
      const [row] = await database.run(`select term, address from ${DB_REPLICAS_TABLE}`).catch(() => []);
      this.isDatabaseAvailable = row !== undefined;
      if (row === undefined) continue;
      if (row["term"] !== this.leader?.term) {
        ended.abort();
        ended = new AbortController();
      }
      this.leader = { term: Number(row["term"]), url: String(row["address"]), signal: ended.signal };
      if (this.isPassive === false) continue;
      // The table does not exist before the first leader has migrated a new database.
      const records = await database.run(SELECT_PASSIVE_RECORD).catch(() => undefined);
      if (records !== undefined) this.isPassive = records.length > 0;
    }
  }

  /** Makes the other replicas hold new requests for the next leader. If this fails, they find out at the takeover. */
  async withdraw(term: number): Promise<void> {
    await using database = new AutocommitClient(this.#address);
    await database
      .run(`update ${DB_REPLICAS_TABLE} set address = '' where term = ?`, [term])
      .catch(() => undefined);
    await sleep(2 * POLL_MS);
  }
}
