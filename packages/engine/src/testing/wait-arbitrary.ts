/** Generates the wait of a `break-deadlock` record. */
import * as fc from "fast-check";

import type { DeadlockCandidate } from "../deferred-task-rows.ts";

export const anyWait: fc.Arbitrary<DeadlockCandidate> = fc.record(
  {
    kind: fc.constantFrom("call", "attach"),
    caller: fc.string(),
    completionId: fc.nat(),
    target: fc.string(),
    isCreated: fc.boolean(),
  },
  { noNullPrototype: true },
);
