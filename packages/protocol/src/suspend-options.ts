/** The fields of a SuspendRequest message, and the flags of the response. */

/**
 * A request to suspend before the inactivity timeout. It applies only until the next notification.
 *
 * - "if-blocked": suspend only if the handler has awaited a pending operation since it last received a result. Otherwise all
 *   pending operations may have lost a race, and the handler may be awaiting a promise that is not from `ctx`.
 * - "provisional": suspend in that case too.
 */
export type EarlySuspension = "if-blocked" | "provisional";
export type SuspendOptions = {
  /** If set, the attempt must not start any more steps. Older SDKs ignore this, and suspend only when the handler waits. */
  readonly drains?: true;
  /** Sent only to SDKs that announce their session limit, because older SDKs would ignore the field. */
  readonly early?: EarlySuspension;
};

/** Holdfast's extensions to a Suspension message. */
export type SuspensionFlags = {
  /** The handler may not need any listed notification, so the invocation also resumes after a delay. */
  readonly isProvisional?: true;
  /** At least one branch of the handler needs a listed notification, so that delay can be long. */
  readonly isBlocked?: true;
};
