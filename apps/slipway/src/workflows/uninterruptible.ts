import type { ObjectContext } from "@holdfast/sdk";

/**
 * Wraps a strict handler whose first step is a point of no return. Once the handler has started, it finishes its work even if
 * it is cancelled. A queued call can still be cancelled.
 */
export function uninterruptible<Input extends readonly unknown[], Output>(
  handler: (ctx: ObjectContext, ...input: Input) => Promise<Output>,
): (ctx: ObjectContext, ...input: Input) => Promise<Output> {
  return (ctx, ...input) => ctx.cleanup((c) => handler(c, ...input));
}
