import type { Demo } from "./demo.ts";

export const restart: Demo = {
  number: 17,
  name: "restart",
  promise:
    "A deployment survives a graceful restart of Slipway, as in an upgrade, and repeats no completed step.",
  play: async (stage) => {
    const id = await stage.begin("shop", { version: "one", build: stage.heldBuild("build") });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("build").length === 1);
    stage.tell("Slipway is shut down gracefully and restarted.");
    await stage.stop();
    await stage.start();
    stage.release("build");
    const { isLive, steps } = await stage.ended(id);
    stage.see("The deployment is live.", isLive);
    const uploads = steps.filter(({ name, status }) => name === "upload" && status === "done");
    stage.see("Its source was not uploaded again.", uploads.length, 1);
  },
};
