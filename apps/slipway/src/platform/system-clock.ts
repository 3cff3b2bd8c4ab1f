import { setTimeout as delay } from "node:timers/promises";

import type { Clock } from "../model/interfaces/clock.ts";

export const systemClock: Clock = {
  now: () => Date.now(),
  sleep: (ms, signal) => delay(ms, undefined, signal === undefined ? {} : { signal }),
};
