import type { Demo } from "./demo.ts";

const PREVIEWS = 5;

export const productionFirst: Demo = {
  number: 14,
  name: "production-first",
  promise: "A production does not wait for the builds of previews, and none that runs is ended for it.",
  play: async (stage) => {
    const build = stage.heldBuild("previews");
    const previews: string[] = [];
    for (let number = 1; number <= PREVIEWS; number++)
      previews.push(await stage.begin("shop", { version: `preview ${number}`, build }, `preview-${number}`));
    await stage.awaitThat(
      "Previews fill all places for builds.",
      () => stage.buildsOf("previews").length === 2,
    );
    const production = await stage.begin("shop", { version: "production" });
    const { queuePlace = 1 } = await stage.awaitThat("A production comes last.", async () => {
      const view = await stage.client.deployment(production);
      // The production build starts alongside the previews once their time slice has expired.
      return view.queuePlace !== undefined || view.isLive ? view : undefined;
    });
    stage.see("Nothing that waits comes before it.", queuePlace, 1);
    stage.release("previews");
    stage.see("It is live.", (await stage.ended(production)).isLive);
    const ends = await Promise.all(previews.map((id) => stage.ended(id)));
    stage.see(
      "So are all previews.",
      ends.every(({ isLive }) => isLive),
    );
    stage.see("No build was begun twice.", stage.buildsOf("previews").length, PREVIEWS);
  },
};
