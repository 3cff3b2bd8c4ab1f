import assert from "node:assert/strict";
import { it } from "node:test";

import { MISSED_PINGS_MAX, SupervisorPingWatch } from "./ping-watch.ts";

it("reports a process only after consecutive missed pings, however late the supervisor's timers fire", (t) => {
  const timers = new Set<() => void>();
  let now = 0;
  const after = (_ms, wake) => {
    timers.add(wake);
    return () => timers.delete(wake);
  };
  const clock = { now: () => now, elapsed: () => now, after };
  const tick = (count: number) => {
    for (let done = 0; done < count; done++) {
      now += 3_600_000;
      const [wake] = timers;
      timers.delete(wake);
      wake();
    }
  };
  const [ping, onUnresponsive] = [t.mock.fn(), t.mock.fn()];
  const watch = new SupervisorPingWatch(clock, ping, onUnresponsive);
  tick(MISSED_PINGS_MAX);
  watch.onResponse();
  tick(MISSED_PINGS_MAX);
  assert.deepEqual([ping.mock.callCount(), onUnresponsive.mock.callCount()], [2 * MISSED_PINGS_MAX, 0]);
  tick(1);
  assert.deepEqual([onUnresponsive.mock.callCount(), timers.size], [1, 0]);
  new SupervisorPingWatch(clock, ping, onUnresponsive).close();
  assert.equal(timers.size, 0);
});
