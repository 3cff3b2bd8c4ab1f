/**
 * Numbers the calls of `generateText` and `streamText` in an invocation.
 *
 * The number is part of the name of a call's model steps. If timing changes the order of two calls, the replay therefore
 * reports a mismatch instead of swapping their responses. The name does not depend on the prompt, which a release can edit.
 */
import { UsageError, type Context } from "@holdfast/sdk";

/** This name is stored in journals. */
const REVISION = "holdfast/ai revision 2";

const counts = new WeakMap<Context, number>();

/** Call synchronously when a call starts. Returns the name of its model steps. */
export function nextStepName(ctx: Context): string {
  const number = (counts.get(ctx) ?? 0) + 1;
  counts.set(ctx, number);
  return number > 1 && usesAdapterRevision2(ctx) ? `model ${number}` : "model";
}

/**
 * False if the first revision of the adapter has recorded the journal beyond this point. That revision named every model step
 * "model", downloaded files outside the step, and called neither `onError` nor `onAbort`. The first use delays the next step
 * until the result is durable, so call this function only where the revisions differ.
 */
export function usesAdapterRevision2(ctx: Context): boolean {
  try {
    return ctx.since(REVISION);
  } catch (error) {
    // An older server cannot record the result.
    if (error instanceof UsageError) return false;
    throw error;
  }
}
