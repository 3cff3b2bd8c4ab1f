import { setTimeout as sleep } from "node:timers/promises";

import type { Demo } from "./demo.ts";
import type { Stage } from "./stage.ts";

/** The delays between requesting a switch and killing Slipway, in milliseconds. */
const MOMENTS_MS = [0, 5, 10, 20, 40, 80, 160];

/**
 * Reads the live deployment and the latest history entry consistently. A switch interrupted by the crash may resume between
 * two requests.
 */
async function lookAtOnce(stage: Stage): Promise<{ readonly live?: string; readonly latest?: string }> {
  for (;;) {
    const [before] = await stage.client.history({ project: "shop" });
    const { live } = await stage.environment("shop");
    const [after] = await stage.client.history({ project: "shop" });
    if (before?.id === after?.id) return { ...(live && { live }), ...(after && { latest: after.toId }) };
  }
}

export const crashInSwitch: Demo = {
  number: 3,
  name: "crash-in-switch",
  promise: "A traffic switch is atomic, even if Slipway is killed during the switch.",
  play: async (stage) => {
    const settings = { keepWarm: "10m" };
    const versions = new Map<string, string>();
    for (const version of ["one", "two"])
      versions.set((await stage.deploy("shop", { version, settings })).id, version);
    const ids = [...versions.keys()];

    const visitors = stage.visit("shop", 20);
    for (const [index, moment] of MOMENTS_MS.entries()) {
      const { client } = stage;
      const switched = client.promote(ids[index % 2] ?? "").catch(() => undefined);
      await sleep(moment);
      await stage.kill();
      await switched;
      await stage.start();
      const { live, latest } = await lookAtOnce(stage);
      stage.see(
        `Killed ${moment} ms after a promotion request: the history matches the live deployment.`,
        latest,
        live,
      );
    }
    await visitors.leave();
    const history = (await stage.client.history({ project: "shop" })).toReversed();
    const isChain = history.every(({ fromId }, index) => index === 0 || fromId === history[index - 1]?.toId);
    stage.see("Each switch starts from the target of the previous switch, and none was repeated.", isChain);
    const { live = "" } = await stage.environment("shop");
    await stage.awaitThat("Requests reach the live version.", async () => {
      const visit = await stage.ask("shop");
      return visit.answer?.version === versions.get(live);
    });
    stage.see("No request failed during the crashes.", visitors.failures, []);
  },
};
