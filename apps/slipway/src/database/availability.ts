import { DatabaseError } from "./database-error.ts";

/** Outages shorter than this are not reported. */
const GRACE_MS = 3_000;

/**
 * Tracks whether the database is available. During an outage, statements and workflows wait, and no step fails. Code that
 * responds to users checks this class, so that it can report the outage instead of hanging. A file database is always
 * available.
 */
export class DbAvailability {
  readonly #graceMs: number;
  /** Called with an error when an outage exceeds the grace period, and without an argument when it ends. */
  readonly #listeners = new Set<(error?: DatabaseError) => void>();
  #reason: string | undefined = undefined;
  #timer: NodeJS.Timeout | undefined = undefined;
  #isPersistent = false;

  constructor(graceMs = GRACE_MS) {
    this.#graceMs = graceMs;
  }

  /** A sentence that explains the outage. Undefined while the database is available. */
  get reason(): string | undefined {
    return this.#reason;
  }

  lost(reason: string): void {
    this.#reason = reason;
    this.#timer ??= setTimeout(() => {
      this.#isPersistent = true;
      for (const listener of this.#listeners) listener(this.#error());
    }, this.#graceMs);
  }

  found(): void {
    if (this.#reason === undefined) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#reason = undefined;
    this.#isPersistent = false;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves immediately if the database is available, or when a short outage ends. Otherwise throws `DatabaseError`. */
  async require(): Promise<void> {
    if (this.#reason === undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const listener = (error?: DatabaseError): void => void (error === undefined && resolve());
    this.#listeners.add(listener);
    await this.failOnOutage(promise).finally(() => this.#listeners.delete(listener));
  }

  /**
   * Resolves with the result of `work`, or rejects with `DatabaseError` if an outage exceeds the grace period. The work
   * still continues when the database returns.
   */
  failOnOutage<Result>(work: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const listener = (error?: DatabaseError): void => void (error !== undefined && reject(error));
      if (this.#isPersistent) listener(this.#error());
      else this.#listeners.add(listener);
      work.finally(() => this.#listeners.delete(listener)).then(resolve, reject);
    });
  }

  /** Like `failOnOutage`, but resolves with undefined during an outage. Use it when the caller can proceed without the result. */
  async ifAvailable<Result>(work: Promise<Result>): Promise<Result | undefined> {
    try {
      return await this.failOnOutage(work);
    } catch (error) {
      if (error instanceof DatabaseError) return undefined;
      throw error;
    }
  }

  #error(): DatabaseError {
    return new DatabaseError("database_away", this.#reason ?? "");
  }
}
