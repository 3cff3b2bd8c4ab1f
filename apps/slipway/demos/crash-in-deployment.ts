import type { Demo } from "./demo.ts";

export const crashInDeployment: Demo = {
  number: 4,
  name: "crash-in-deployment",
  promise: "A deployment goes on behind its last finished step after every crash, and is live once.",
  play: async (stage) => {
    const id = await stage.begin("shop", { version: "one", build: stage.heldBuild("build") });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("build").length === 1);
    stage.tell("Slipway is killed with kill -9, and started again.");
    await stage.kill();
    await stage.start();
    await stage.awaitThat("The build begins again.", () => stage.buildsOf("build").length === 2);
    stage.release("build");
    await stage.awaitThat("The instances are starting.", async () =>
      (await stage.client.deployment(id)).steps.some(({ name }) => name === "start"),
    );
    stage.tell("It is killed once more.");
    await stage.kill();
    await stage.start();
    const { isLive, steps } = await stage.ended(id);
    stage.see("The deployment is live.", isLive);
    stage.see("There were two builds for one crash during a build.", stage.buildsOf("build").length, 2);
    const done = steps.filter(({ status }) => status === "done").map(({ name }) => name);
    stage.see("Every step was done once.", done.length, new Set(done).size);
    stage.see("Visitors were switched once.", (await stage.client.history({ project: "shop" })).length, 1);
  },
};
