import { useLayoutEffect, useState } from "preact/hooks";

import { restartErrorText } from "./restart-text.ts";

export type DryRun<Result> = {
  /** The last result, which stays visible while the next dry run is pending, and if that one fails. */
  readonly result: Result | undefined;
  readonly problem: string | undefined;
  readonly isPending: boolean;
};

/** Repeats a dry run whenever `request` is a new object. Only one is in flight, because a dry run can be expensive. */
export function useDryRun<Request, Result>(
  request: Request,
  run: (request: Request) => Promise<Result>,
): DryRun<Result> {
  const [last, setLast] = useState<{ request: Request; result?: Result | undefined; problem?: string }>();
  const isPending = last?.request !== request;
  useLayoutEffect(() => {
    if (!isPending) return;
    run(request).then(
      (result) => setLast({ request, result }),
      (error: unknown) => setLast({ request, result: last?.result, problem: restartErrorText(error) }),
    );
  }, [isPending, last]);
  return { result: last?.result, problem: isPending ? undefined : last?.problem, isPending };
}
