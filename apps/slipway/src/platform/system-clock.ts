import { setTimeout as delay } from "node:timers/promises";

import type { SlipwayClock } from "../model/interfaces/clock.ts";

export const slipwaySystemClock: SlipwayClock = {
  now: () => Date.now(),
  sleep: (ms, signal) => delay(ms, undefined, signal === undefined ? {} : { signal }),
};
