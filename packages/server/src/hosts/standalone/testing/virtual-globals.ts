/** Makes a seed reproducible, although tickets and outbox claims use the process's UUIDs, and a commit question waits on its timers. */
import nodeCrypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";

import { systemTimers } from "@holdfast/sdk/internals";

import type { VirtualClock } from "../../../base/index.ts";

export function useVirtualGlobals(clock: VirtualClock, random: () => number): Disposable {
  const randomUUID = (): string =>
    "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replaceAll("x", () => Math.floor(random() * 16).toString(16));
  mock.method(crypto, "randomUUID", randomUUID);
  mock.method(nodeCrypto, "randomUUID", randomUUID);
  mock.method(systemTimers, "set", (ms: number, wake: () => void) => clock.after(ms, wake));
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]() {
      mock.reset();
      syncBuiltinESMExports();
    },
  };
}
