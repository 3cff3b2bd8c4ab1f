/** The recorded facts about stopped work. See docs/reference/stopping.md. */

/** How a handler receives a cancellation: as one error, or as an error from every operation except cleanup. */
export type CancellationMode = "once" | "strict";

const CANCEL_REASONS = [
  "request",
  "timeout",
  "caller",
  "callee",
  "callee-timeout",
  "race",
  "failure",
] as const;

/**
 * Why work was cancelled.
 *
 * - `request`: an operator, a client, another handler, an event or a replacement cancelled the invocation.
 * - `timeout`: the invocation's deadline passed.
 * - `caller`: the caller failed, was cancelled, or cancelled the call.
 * - `callee`, `callee-timeout`: only an awaited invocation was cancelled, or its deadline passed.
 * - `race`: the step lost a `ctx.race`.
 * - `failure`: another branch of the handler failed.
 */
export type CancelReason = (typeof CANCEL_REASONS)[number];

/**
 * How an invocation ended. A newer call ends one as `replaced`, through `debounce` or `singleton: "replace"`. `dropped` is the
 * result of `singleton: "drop"`. A handler that rethrows the error of a stopped callee ends as `cancelled`.
 */
export type InvocationEnding =
  | "succeeded"
  | "failed"
  | "timed-out"
  | "cancelled"
  | "killed"
  | "replaced"
  | "dropped";

/** The key of a failure's metadata that lists the undo steps and the strict cleanup that failed. */
export const FAILED_UNDOS_KEY = "holdfast.not-undone";
/** The key of a failure's metadata that contains its `CancelReason`. */
export const CANCEL_REASON_KEY = "holdfast.cancel-reason";
/** The key of a failure's metadata that names a step without a result. It occurs once for each such step. */
export const ABANDONED_STEP_KEY = "holdfast.abandoned-step";

type WithMetadata = { readonly metadata?: ReadonlyArray<readonly [key: string, value: string]> };

export function parseCancelReason(text: string | undefined): CancelReason | undefined {
  return CANCEL_REASONS.find((reason) => reason === text);
}

export function readCancelReason({ metadata }: WithMetadata): CancelReason | undefined {
  return parseCancelReason(metadata?.find(([key]) => key === CANCEL_REASON_KEY)?.[1]);
}

export function readAbandonedSteps({ metadata = [] }: WithMetadata): string[] {
  return metadata.filter(([key]) => key === ABANDONED_STEP_KEY).map(([, name]) => name);
}

/** The fields with which APIs describe stopped work. Each is absent if it does not apply. */
export type CancellationDetails = {
  readonly cancelReason?: CancelReason;
  /** The steps that were still running when the invocation failed. They may have had an effect. */
  readonly abandonedSteps?: readonly string[];
};

type StoredFailure = WithMetadata & { readonly code: number; readonly message: string };

/**
 * Recognizes the engine's failures for a kill, and for a requested cancellation before the first attempt. Restate's protocol fixes
 * both as constants without metadata. An error that a Holdfast SDK handler throws always has metadata.
 */
export function detectKillOrCancel({
  code,
  message,
  metadata = [],
}: StoredFailure): "killed" | "cancelled" | undefined {
  if (code !== 409 || metadata.length > 0) return undefined;
  return message === "killed" || message === "cancelled" ? message : undefined;
}

export function toCancellationDetails(failure: StoredFailure): CancellationDetails {
  const cancelReason = detectKillOrCancel(failure) === "cancelled" ? "request" : readCancelReason(failure);
  const abandonedSteps = readAbandonedSteps(failure);
  return { ...(cancelReason && { cancelReason }), ...(abandonedSteps.length > 0 && { abandonedSteps }) };
}
