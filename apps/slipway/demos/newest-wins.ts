import type { Demo } from "./demo.ts";

export const newestWins: Demo = {
  number: 9,
  name: "newest-wins",
  promise: "A slow deployment never takes the place of a newer one, nor of what somebody rolled back to.",
  play: async (stage) => {
    const { client } = stage;
    const liveVersion = async (): Promise<string | undefined> => (await stage.environment("shop")).live;
    stage.tell("A deployment with a slow build begins, and then one with a fast build.");
    const slow = await stage.begin("shop", { version: "slow", build: stage.heldBuild("slow") });
    await stage.awaitThat("The slow one is being built.", () => stage.buildsOf("slow").length === 1);
    const fast = await stage.deploy("shop", { version: "fast" });
    stage.see("The fast one is live.", fast.isLive);
    stage.release("slow");
    stage.see("The slow one ends without any visitors.", (await stage.ended(slow)).status, "superseded");
    stage.see("The fast one is still live.", await liveVersion(), fast.id);

    const next = await stage.deploy("shop", { version: "next" });
    const late = await stage.begin("shop", { version: "late", build: stage.heldBuild("late") });
    await stage.awaitThat("Another deployment is being built.", () => stage.buildsOf("late").length === 1);
    stage.tell("Meanwhile somebody finds a fault in what is live, and rolls back.");
    await client.rollBack({ project: "shop" }, { seen: next.id });
    stage.see("The version before is live again.", await liveVersion(), fast.id);
    stage.release("late");
    const held = await stage.ended(late);
    stage.see(
      "The other deployment ends well, but does not go live by itself.",
      [held.failure, held.isLive],
      [undefined, false],
    );
    stage.see("Visitors stay where they were sent.", await liveVersion(), fast.id);
    await client.promote(late);
    const { live, held: hold } = await stage.environment("shop");
    stage.see(
      "Somebody promotes it: it is live, and nothing is held any more.",
      [live, hold],
      [late, undefined],
    );
  },
};
