/** Creates the `LeadershipTerm` of an engine that has taken over the shared log. */

import { setMaxListeners } from "node:events";

import { HoldfastError } from "@holdfast/protocol";

import { isShutdown } from "../../../admin/index.ts";
import type { Engine } from "../../../runtime/index.ts";
import type { LeadershipTerm } from "../cluster-api.ts";

export function createLeadershipTerm(engine: Engine, term: Omit<LeadershipTerm, "confirm">): LeadershipTerm {
  const { signal } = term;
  // Each follower's link adds a listener.
  setMaxListeners(0, signal);
  // A closed engine never responds, so the end of the term rejects the remaining confirmations.
  const pending = new Set<(error: unknown) => void>();
  signal.addEventListener("abort", () => pending.forEach((reject) => reject(signal.reason)));
  return {
    ...term,
    confirm: async () => {
      signal.throwIfAborted();
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      pending.add(reject);
      engine.whenLeading(resolve, (error) =>
        reject(isShutdown(error) ? new HoldfastError("not-leader") : error),
      );
      await promise.finally(() => pending.delete(reject));
    },
  };
}
