import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const lostRegion: Demo = {
  number: 7,
  name: "lost-region",
  promise:
    "When a region fails, its traffic moves to another region. Applications keep running if Slipway crashes.",
  play: async (stage) => {
    await stage.deploy("shop", { version: "one", settings: { regions: ["fra", "iad"] } });
    const visitors = stage.visit("shop", 50);
    const first = await stage.awaitThat("One of two regions serves the traffic.", () => visitors.latest);
    stage.tell(`The instance in ${first.region} is killed with kill -9.`);
    signal(first.pid, "SIGKILL");
    await stage.awaitThat("Traffic moves to the other region.", () =>
      visitors.visits.some(({ answer }) => answer !== undefined && answer.region !== first.region),
    );
    const healed = await stage.awaitThat(
      "Traffic returns after the instance is replaced.",
      () => visitors.latest?.region === first.region && visitors.latest.pid !== first.pid && visitors.latest,
    );
    stage.tell("Slipway is killed and restarted.");
    await stage.kill();
    await stage.start();
    const crashed = visitors.visits.length;
    await stage.awaitThat("Requests continue to arrive.", () => visitors.visits.length > crashed + 50);
    stage.see("The same process serves them.", visitors.latest?.pid, healed.pid);
    await visitors.leave();
    stage.see(`None of the ${visitors.visits.length} requests failed.`, visitors.failures, []);
  },
};
