import { setTimeout as sleep } from "node:timers/promises";

import type { Demo } from "./demo.ts";

const DEPLOYMENTS = 10;
const VISITS_PER_SECOND = 500;
const MINUTE_MS = 60_000;

/** Runs ten deployments under load and kills Slipway during every second one. Takes at least `minutes`. */
export function soak(minutes: number): Demo {
  const pauseMs = (minutes * MINUTE_MS) / DEPLOYMENTS;
  return {
    number: 20,
    name: "soak",
    promise: "No request fails during deployments and crashes, even under load.",
    play: async (stage) => {
      await stage.deploy("shop", { version: "0" });
      const visitors = stage.visit("shop", VISITS_PER_SECOND);
      for (let number = 1; number <= DEPLOYMENTS; number++) {
        const next = sleep(pauseMs);
        const id = await stage.begin("shop", { version: String(number) });
        if (number % 2 === 0) {
          // Crash at a different point in each deployment.
          await sleep(number * 100);
          await stage.kill();
          await stage.start();
        }
        const { isLive, failure } = await stage.ended(id);
        stage.see(
          `Version ${number} is live${number % 2 === 0 ? ", after a crash" : ""}.`,
          failure?.message ?? isLive,
        );
        await stage.awaitThat(
          "Requests reach the new version.",
          () => visitors.latest?.version === String(number),
        );
        await next;
      }
      await visitors.leave();
      const times = visitors.visits.map(({ ms }) => ms).toSorted((a, b) => a - b);
      const slowest = times.at(-1) ?? 0;
      stage.tell(
        `The slowest of ${times.length} requests took ${slowest} ms. The median was ${times[times.length >> 1]} ms.`,
      );
      stage.see("No request failed.", visitors.failures, []);
    },
  };
}
