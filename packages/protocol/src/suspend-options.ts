/** The fields of a SuspendRequest message. */

/**
 * A request to suspend before the inactivity timeout. It applies only until the next notification.
 *
 * - "if-blocked": suspend only if the handler has awaited a pending operation since it last received a result. Otherwise all
 *   pending operations may have lost a race, and the handler may be awaiting a promise that is not from `ctx`.
 * - "provisional": suspend in that case too, and set `isProvisional`.
 */
export type EarlySuspension = "if-blocked" | "provisional";
export type SuspendOptions = {
  /** If set, the attempt must not start any more steps. Older SDKs ignore this, and suspend only when the handler waits. */
  readonly drains?: true;
  /** Sent only to SDKs that announce their session limit, because older SDKs would ignore the field. */
  readonly early?: EarlySuspension;
};
