import type { Demo } from "./demo.ts";

export const newestWins: Demo = {
  number: 9,
  name: "newest-wins",
  promise: "A slow deployment never replaces a newer deployment or overrides a rollback.",
  play: async (stage) => {
    const { client } = stage;
    const liveVersion = async (): Promise<string | undefined> => (await stage.environment("shop")).live;
    stage.tell("A deployment with a slow build starts, followed by one with a fast build.");
    const slow = await stage.begin("shop", { version: "slow", build: stage.heldBuild("slow") });
    await stage.awaitThat("The slow deployment is being built.", () => stage.buildsOf("slow").length === 1);
    const fast = await stage.deploy("shop", { version: "fast" });
    stage.see("The fast deployment is live.", fast.isLive);
    stage.release("slow");
    stage.see(
      "The slow deployment is superseded and receives no traffic.",
      (await stage.ended(slow)).status,
      "superseded",
    );
    stage.see("The fast deployment is still live.", await liveVersion(), fast.id);

    const next = await stage.deploy("shop", { version: "next" });
    const late = await stage.begin("shop", { version: "late", build: stage.heldBuild("late") });
    await stage.awaitThat("Another deployment is being built.", () => stage.buildsOf("late").length === 1);
    stage.tell("Meanwhile, an operator finds a bug in the live version and rolls back.");
    await client.rollBack({ project: "shop" }, { seen: next.id });
    stage.see("The previous version is live again.", await liveVersion(), fast.id);
    stage.release("late");
    const held = await stage.ended(late);
    stage.see(
      "The in-flight deployment succeeds but does not go live automatically.",
      [held.failure, held.isLive],
      [undefined, false],
    );
    stage.see("Traffic stays on the rollback target.", await liveVersion(), fast.id);
    await client.promote(late);
    const { live, held: hold } = await stage.environment("shop");
    stage.see(
      "An operator promotes the deployment. It goes live, and the rollback hold is released.",
      [live, hold],
      [late, undefined],
    );
  },
};
