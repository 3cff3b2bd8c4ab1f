/**
 * Counts the rejected requests of one webhook that appear to come from its provider. A rejected request is unverified, so it counts
 * if it has every header name that the accepted deliveries share, such as that of the signature. No header value is kept.
 */

/** Times are in epoch milliseconds. `message` is the error of the last rejection. */
export type RejectionCounts = {
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly message: string;
};

export type RejectedDelivery = { readonly headerNames: readonly string[]; readonly isOversized: boolean };

/** These headers depend on the body's size or on the connection, not on the sender. */
const TRANSPORT_HEADERS = new Set(["connection", "content-length", "expect", "transfer-encoding"]);
const GROUPS_MAX = 20;

export class MissedDeliveries {
  /** Undefined until a delivery has been accepted. */
  #providerHeaders: readonly string[] | undefined;
  /** The rejections that are not counted yet, grouped by their header names. The least recent group comes first. */
  readonly #pending = new Map<string, RejectedDelivery & { readonly counts: RejectionCounts }>();
  #missed: RejectionCounts | undefined;

  /** `wasOutage` is true if the webhook had been rejecting all deliveries. */
  recordAccepted(headerNames: readonly string[], wasOutage: boolean): void {
    this.#providerHeaders = (this.#providerHeaders ?? headerNames).filter(
      (name) => headerNames.includes(name) && !TRANSPORT_HEADERS.has(name),
    );
    this.#countPending(wasOutage);
    this.#pending.clear();
  }

  recordRejected(delivery: RejectedDelivery, added: RejectionCounts): void {
    if (this.#hasProviderHeaders(delivery) === false) return;
    const key = `${delivery.isOversized} ${delivery.headerNames.toSorted().join()}`;
    const counts = addRejectionCounts(this.#pending.get(key)?.counts, added);
    this.#pending.delete(key);
    this.#pending.set(key, { ...delivery, counts });
    if (this.#pending.size > GROUPS_MAX) this.#pending.delete(this.#pending.keys().next().value as string);
  }

  /** Returns the deliveries that were missed since the last call. */
  take(isOutage: boolean): RejectionCounts | undefined {
    this.#countPending(isOutage);
    const missed = this.#missed;
    this.#missed = undefined;
    return missed;
  }

  /** An isolated rejection is usually forged or retried. An oversized delivery always counts, because its retries also fail. */
  #countPending(isOutage: boolean): void {
    for (const [key, group] of this.#pending) {
      if (!(isOutage || group.isOversized) || this.#hasProviderHeaders(group) !== true) continue;
      this.#missed = addRejectionCounts(this.#missed, group.counts);
      this.#pending.delete(key);
    }
  }

  #hasProviderHeaders({ headerNames }: RejectedDelivery): boolean | undefined {
    return this.#providerHeaders?.every((name) => headerNames.includes(name));
  }
}

export function addRejectionCounts(
  known: RejectionCounts | undefined,
  added: RejectionCounts,
): RejectionCounts {
  if (known === undefined) return added;
  const { lastAt, message } = added.lastAt >= known.lastAt ? added : known;
  return {
    count: known.count + added.count,
    firstAt: Math.min(known.firstAt, added.firstAt),
    lastAt,
    message,
  };
}
