import { DatabaseError } from "./database-error.ts";

/** Nobody is told of an outage that is over by then, ms. */
const GRACE_MS = 3_000;

/**
 * Whether the database answers. While it does not, statements wait, and so does every workflow: no step fails for it. People should not
 * wait without a word, so whoever answers them asks here. A database in a file is never away.
 */
export class Presence {
  readonly #graceMs: number;
  /** Each is called when an outage has lasted longer than the grace, with its error, and when it ends, without. */
  readonly #listeners = new Set<(error?: DatabaseError) => void>();
  #reason: string | undefined = undefined;
  #timer: NodeJS.Timeout | undefined = undefined;
  #isLasting = false;

  constructor(graceMs = GRACE_MS) {
    this.#graceMs = graceMs;
  }

  /** Why it is away, in a sentence. Undefined if it is there. */
  get reason(): string | undefined {
    return this.#reason;
  }

  lost(reason: string): void {
    this.#reason = reason;
    this.#timer ??= setTimeout(() => {
      this.#isLasting = true;
      for (const listener of this.#listeners) listener(this.#error());
    }, this.#graceMs);
  }

  found(): void {
    if (this.#reason === undefined) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#reason = undefined;
    this.#isLasting = false;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves at once, or when a short outage is over. Throws `DatabaseError` otherwise. */
  async require(): Promise<void> {
    if (this.#reason === undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const listener = (error?: DatabaseError): void => void (error === undefined && resolve());
    this.#listeners.add(listener);
    await this.unlessAway(promise).finally(() => this.#listeners.delete(listener));
  }

  /** The result of `work`, or a `DatabaseError` if an outage lasts. The work then goes on when the database is back. */
  unlessAway<Result>(work: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const listener = (error?: DatabaseError): void => void (error !== undefined && reject(error));
      if (this.#isLasting) listener(this.#error());
      else this.#listeners.add(listener);
      work.finally(() => this.#listeners.delete(listener)).then(resolve, reject);
    });
  }

  /** For whatever ends rather than wait for the database. Undefined if it is away. */
  async ifThere<Result>(work: Promise<Result>): Promise<Result | undefined> {
    try {
      return await this.unlessAway(work);
    } catch (error) {
      if (error instanceof DatabaseError) return undefined;
      throw error;
    }
  }

  #error(): DatabaseError {
    return new DatabaseError("database_away", this.#reason ?? "");
  }
}
