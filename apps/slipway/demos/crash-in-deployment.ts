import type { Demo } from "./demo.ts";

export const crashInDeployment: Demo = {
  number: 4,
  name: "crash-in-deployment",
  promise: "After a crash, a deployment resumes after its last completed step and goes live exactly once.",
  play: async (stage) => {
    const id = await stage.begin("shop", { version: "one", build: stage.heldBuild("build") });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("build").length === 1);
    stage.tell("Slipway is killed with kill -9 and restarted.");
    await stage.kill();
    await stage.start();
    await stage.awaitThat("The build restarts.", () => stage.buildsOf("build").length === 2);
    stage.release("build");
    await stage.awaitThat("The instances are starting.", async () =>
      (await stage.client.deployment(id)).steps.some(({ name }) => name === "start"),
    );
    stage.tell("Slipway is killed and restarted again.");
    await stage.kill();
    await stage.start();
    const { isLive, steps } = await stage.ended(id);
    stage.see("The deployment is live.", isLive);
    stage.see("The build ran twice, because one crash interrupted it.", stage.buildsOf("build").length, 2);
    const done = steps.filter(({ status }) => status === "done").map(({ name }) => name);
    stage.see("Each step completed exactly once.", done.length, new Set(done).size);
    stage.see("Traffic was switched once.", (await stage.client.history({ project: "shop" })).length, 1);
  },
};
