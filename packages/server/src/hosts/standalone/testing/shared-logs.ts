/** Gives the tests of commands direct access to the backend of a shared log. */

import type { SharedLogStore } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";

import { LogUnreachableError, openSharedLog as openOnce } from "../shared-log-backend.ts";

export { encodeSharedLogEntry, ZERO_ENTRY_HASH } from "@holdfast/storage/shared";
export { streamAdmin } from "../../../../../log-nats/src/testing/stream-admin.ts";

/** Retries as a starting server does, because a connection attempt can time out on a busy machine. */
export function openEntries(address: string, partition?: number): Promise<SharedLogStore> {
  const attempt = (): Promise<SharedLogStore | undefined> =>
    openOnce(address, partition).catch((error: unknown) => {
      if (error instanceof LogUnreachableError) return undefined;
      throw error;
    });
  return until(attempt, "a connection to the shared log");
}
