import { sendSignal } from "./demo-harness.ts";
import type { Demo } from "./demo.ts";

export const lostRegion: Demo = {
  number: 7,
  name: "lost-region",
  promise:
    "When a region fails, its traffic moves to another region. Applications keep running if Slipway crashes.",
  play: async (harness) => {
    await harness.deploy("shop", { version: "one", settings: { regions: ["fra", "iad"] } });
    const load = harness.visit("shop", 50);
    const first = await harness.waitFor("One of two regions serves the traffic.", () => load.latest);
    harness.log(`The instance in ${first.region} is killed with kill -9.`);
    sendSignal(first.pid, "SIGKILL");
    await harness.waitFor("Traffic moves to the other region.", () =>
      load.visits.some(({ answer }) => answer !== undefined && answer.region !== first.region),
    );
    const healed = await harness.waitFor(
      "Traffic returns after the instance is replaced.",
      () => load.latest?.region === first.region && load.latest.pid !== first.pid && load.latest,
    );
    harness.log("Slipway is killed and restarted.");
    await harness.kill();
    await harness.start();
    const crashed = load.visits.length;
    await harness.waitFor("Requests continue to arrive.", () => load.visits.length > crashed + 50);
    harness.see("The same process serves them.", load.latest?.pid, healed.pid);
    await load.leave();
    harness.see(`None of the ${load.visits.length} requests failed.`, load.failures, []);
  },
};
