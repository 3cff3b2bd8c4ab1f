import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const lostRegion: Demo = {
  number: 7,
  name: "lost-region",
  promise: "When a region is lost, its visitors go to the other one. A crash of Slipway ends no application.",
  play: async (stage) => {
    await stage.deploy("shop", { version: "one", settings: { regions: ["fra", "iad"] } });
    const visitors = stage.visit("shop", 50);
    const first = await stage.awaitThat("Visitors are served by one of two regions.", () => visitors.latest);
    stage.tell(`The instance in ${first.region} is killed with kill -9.`);
    signal(first.pid, "SIGKILL");
    await stage.awaitThat("They go to the other region.", () =>
      visitors.visits.some(({ answer }) => answer !== undefined && answer.region !== first.region),
    );
    const healed = await stage.awaitThat(
      "They come back when another instance has taken its place.",
      () => visitors.latest?.region === first.region && visitors.latest.pid !== first.pid && visitors.latest,
    );
    stage.tell("Slipway is killed, and started again.");
    await stage.kill();
    await stage.start();
    const crashed = visitors.visits.length;
    await stage.awaitThat("Visitors go on coming.", () => visitors.visits.length > crashed + 50);
    stage.see("The same process serves them.", visitors.latest?.pid, healed.pid);
    await visitors.leave();
    stage.see(`None of ${visitors.visits.length} visits got an error.`, visitors.failures, []);
  },
};
