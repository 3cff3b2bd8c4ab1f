import type { Demo } from "./demo.ts";

const PREVIEWS = 5;

export const productionFirst: Demo = {
  number: 14,
  name: "production-first",
  promise: "A production build skips ahead of queued preview builds, without stopping running builds.",
  play: async (stage) => {
    const build = stage.heldBuild("previews");
    const previews: string[] = [];
    for (let number = 1; number <= PREVIEWS; number++)
      previews.push(await stage.begin("shop", { version: `preview ${number}`, build }, `preview-${number}`));
    await stage.awaitThat("Previews occupy all build slots.", () => stage.buildsOf("previews").length === 2);
    const production = await stage.begin("shop", { version: "production" });
    const { queuePlace = 1 } = await stage.awaitThat(
      "A production deployment is submitted last.",
      async () => {
        const view = await stage.client.deployment(production);
        // The production build starts alongside the previews once their time slice has expired.
        return view.queuePlace !== undefined || view.isLive ? view : undefined;
      },
    );
    stage.see("The production deployment is first in the queue.", queuePlace, 1);
    stage.release("previews");
    stage.see("The production deployment is live.", (await stage.ended(production)).isLive);
    const ends = await Promise.all(previews.map((id) => stage.ended(id)));
    stage.see(
      "All previews are live.",
      ends.every(({ isLive }) => isLive),
    );
    stage.see("No build was started twice.", stage.buildsOf("previews").length, PREVIEWS);
  },
};
