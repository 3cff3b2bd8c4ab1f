// A generic wrapper for ctx.run.

import type { CheckDurable, Context, RunOptions, StepContext } from "@holdfast/sdk/v1";

/** Works like ctx.run, and also logs the duration of each execution. */
export function timed<Result>(
  ctx: Context,
  name: string,
  work: ((step: StepContext) => Promise<Result>) & CheckDurable<Result>,
  options?: RunOptions<Result>,
): Promise<Result> {
  const measured = async (step: StepContext): Promise<Result> => {
    const startedAt = performance.now();
    try {
      return await work(step);
    } finally {
      ctx.log.info(name, { ms: performance.now() - startedAt });
    }
  };
  return ctx.run(name, measured, options);
}
