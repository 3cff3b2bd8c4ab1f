import type { DbReader, SlipwayDb } from "../database/database.ts";
import { deleteRecord, listRecords, putRecord } from "../database/named-records.ts";

export const GENERATION_RECORDS = "store/generations/";
/** Separates a blob's key from its generation in an object name. No key contains it. */
export const GENERATION_SEPARATOR = "~";

/**
 * Keeps a former leader from deleting a blob that its successor needs. A leadership check is not enough: the process can
 * freeze after the check, and send its request after the successor has stored the same content under the same key.
 *
 * A deletion therefore starts with a transaction, which only the leader can commit, that gives the key a new object name.
 * The old name is used again only after the store has confirmed the deletion.
 */
export class DeletionFence {
  readonly #database: SlipwayDb | undefined;
  /** The number of unconfirmed deletions by key. */
  readonly #generations: Map<string, number>;

  private constructor(generations: Map<string, number>, database: SlipwayDb | undefined) {
    this.#generations = generations;
    this.#database = database;
  }

  /** Without `database`, the fence rejects deletions. */
  static async open(read: DbReader, database?: SlipwayDb): Promise<DeletionFence> {
    const records = await listRecords<number>(read, GENERATION_RECORDS);
    const generations = new Map(
      records.map(({ name, value }) => [name.slice(GENERATION_RECORDS.length), value]),
    );
    return new DeletionFence(generations, database);
  }

  objectName(key: string, generation: number = this.#generations.get(key) ?? 0): string {
    return generation === 0 ? key : `${key}${GENERATION_SEPARATOR}${generation}`;
  }

  /** Calls `remove` for every name that the key has had. The caller must not write or delete the key concurrently. */
  async delete(key: string, remove: (name: string) => Promise<void>): Promise<void> {
    const current = this.#generations.get(key) ?? 0;
    await this.#record(key, current + 1);
    for (let generation = 0; generation <= current; generation++)
      await remove(this.objectName(key, generation));
    await this.#record(key, current);
  }

  async #record(key: string, generation: number): Promise<void> {
    if (this.#database === undefined) throw new Error("The store was opened read-only.");
    const name = GENERATION_RECORDS + key;
    await this.#database.change((change) =>
      generation === 0 ? deleteRecord(change, name) : putRecord(change, name, generation),
    );
    if (generation === 0) this.#generations.delete(key);
    else this.#generations.set(key, generation);
  }
}
