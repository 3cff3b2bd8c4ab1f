/** A client is excluded while its failures exceed its allowance by this number. */
const DEBT_LIMIT = 3;
/** Bounds the number of successes that a client needs to count again. */
const DEBT_MAX = 2 * DEBT_LIMIT;
/** Each success of a client cancels this part of a failure, plus `RATE_FACTOR` times the failure rate of all clients. */
const ALLOWANCE = 0.02;
const RATE_FACTOR = 2;
/** Imaginary successes, so that the first failures of a step do not determine the failure rate. */
const PRIOR_REQUESTS = 50;
/** A client may contribute the largest of: this many requests, a multiple of the average client, and a share of the canary. */
const REQUESTS_MIN = 5;
const AVERAGE_FACTOR = 2;
const CANARY_SHARE = 0.01;

interface ClientRecord {
  requests: number;
  compared: number;
  debt: number;
  isReported: boolean;
}

/**
 * Decides which requests of one canary step are compared, so that a single client cannot decide the verdict.
 *
 * A cookie keeps a client on one version, so the client's own behavior would look like a property of that version. A client is
 * identified by the position in its cookie, which bounds the memory. Requests without the cookie are assigned to the versions
 * independently of each other, and need no limit.
 *
 * Invariant: whether a request is compared depends only on earlier requests, by rules that are the same for both versions. A
 * failure rate that is the same for all clients is therefore measured without bias.
 */
export class CanaryPerClientLimiter {
  readonly #clients = new Map<number, ClientRecord>();
  #cookieRequests = 0;
  #compared = 0;
  #comparedAtCanary = 0;
  #comparedFailures = 0;

  /** Records a request, and returns true if it is compared. `client` is undefined for a request without the cookie. */
  admit(client: number | undefined, isCanary: boolean, hasFailed: boolean): boolean {
    if (client !== undefined) {
      const record = this.#clientRecord(client);
      const isCompared = record.debt < DEBT_LIMIT && record.compared < this.#clientQuota(record);
      record.requests += 1;
      this.#cookieRequests += 1;
      if (!hasFailed) record.debt = Math.max(0, record.debt - this.#allowance());
      if (!isCompared) return false;
      record.compared += 1;
    }
    this.#compared += 1;
    if (isCanary) this.#comparedAtCanary += 1;
    return true;
  }

  /**
   * Records the failure of a request for which `admit` has returned `isAdmitted`, and returns true if the failure is compared.
   * The client is checked again, because many of its responses may have started before the first one failed.
   */
  fail(client: number | undefined, isAdmitted: boolean): boolean {
    const record = client === undefined ? undefined : this.#clientRecord(client);
    const isCompared = isAdmitted && (record?.debt ?? 0) < DEBT_LIMIT;
    if (record !== undefined) record.debt = Math.min(record.debt + 1, DEBT_MAX);
    if (isCompared) this.#comparedFailures += 1;
    return isCompared;
  }

  /** Returns true, once, when a client fails so often that it is excluded. */
  hasStartedFailing(client: number): boolean {
    const record = this.#clientRecord(client);
    if (record.isReported || record.debt < DEBT_LIMIT) return false;
    record.isReported = true;
    return true;
  }

  #clientRecord(client: number): ClientRecord {
    let record = this.#clients.get(client);
    if (record === undefined) {
      record = { requests: 0, compared: 0, debt: 0, isReported: false };
      this.#clients.set(client, record);
    }
    return record;
  }

  #clientQuota({ requests }: ClientRecord): number {
    const average = (this.#cookieRequests - requests) / Math.max(1, this.#clients.size - 1);
    return Math.max(REQUESTS_MIN, AVERAGE_FACTOR * average, CANARY_SHARE * this.#comparedAtCanary);
  }

  #allowance(): number {
    return ALLOWANCE + (RATE_FACTOR * this.#comparedFailures) / (this.#compared + PRIOR_REQUESTS);
  }
}
