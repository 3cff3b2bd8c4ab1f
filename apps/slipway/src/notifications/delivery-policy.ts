/** The limits that commit statuses and alerts share. */

/** The number of notifications that one invocation sends. */
export const DELIVERY_BATCH_SIZE = 20;
export const DELIVERY_RETRY_MS = 15_000;
/** A rejected notification is lost, so its problem stays visible for this long, whether or not later ones are accepted. */
export const REJECTION_VISIBLE_MS = 3_600_000;

/** A paused invocation would block its object. Ending it loses nothing, because the database says what is still due. */
export const DELIVERY_OPTIONS = {
  retry: { attempts: 3, whenExhausted: "kill" },
  journalRetention: "10m",
} as const;
