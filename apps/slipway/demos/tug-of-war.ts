import type { Demo } from "./demo.ts";

const VERSIONS = ["one", "two", "three", "four"];
const SWITCHES = 100;
/** A prime, so that the sequence cycles through all versions. */
const STRIDE = 7;

export const tugOfWar: Demo = {
  number: 2,
  name: "tug-of-war",
  promise: "Concurrent promotions and rollbacks are applied one at a time, and no request fails.",
  play: async (stage) => {
    const { client } = stage;
    const ids: string[] = [];
    for (const version of VERSIONS)
      ids.push((await stage.deploy("shop", { version, settings: { keepWarm: "10m" } })).id);
    const visitors = stage.visit("shop", 100);
    stage.tell(`Under load, ${SWITCHES} users concurrently promote one of four versions or roll back.`);
    const wishes = Array.from({ length: SWITCHES }, (_, index) =>
      index % 5 === 0
        ? client.rollBack({ project: "shop" }).then(
            () => undefined,
            () => undefined, // The live version may have no predecessor at that moment.
          )
        : client.promote(ids[(index * STRIDE) % ids.length] ?? ""),
    );
    await Promise.all(wishes);
    const last = await client.promote(ids[0] ?? "");
    const { live } = await stage.environment("shop");
    stage.see("The most recently promoted version is live.", [live, last.to], [ids[0], ids[0]]);
    await visitors.leave();

    const history = (await client.history({ project: "shop" })).toReversed();
    const isChain = history.every(({ fromId }, index) => index === 0 || fromId === history[index - 1]?.toId);
    stage.see("The history is linear: each switch starts from the target of the previous switch.", isChain);
    stage.see(`None of the ${visitors.visits.length} requests failed.`, visitors.failures, []);
  },
};
