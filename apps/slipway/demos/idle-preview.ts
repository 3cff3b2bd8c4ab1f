import type { Demo } from "./demo.ts";

export const idlePreview: Demo = {
  number: 15,
  name: "idle-preview",
  promise: "An idle preview is stopped. The next request starts it and gets a normal response.",
  play: async (stage) => {
    const { client } = stage;
    const preview = await stage.deploy("shop", { version: "next", settings: { idleStop: "1s" } }, "next");
    stage.see("A preview is live.", preview.isLive);
    await stage.awaitThat(
      "The preview receives no traffic, so it is stopped.",
      async () => (await client.deployment(preview.id)).status === "stopped",
    );
    const visit = await stage.ask("shop-next");
    stage.see("A request arrives and succeeds.", [visit.status, visit.answer?.version], [200, "next"]);
    // Keep sending traffic, or the preview would soon be stopped again.
    const visitors = stage.visit("shop-next", 10);
    await stage.awaitThat(
      "The preview is running again.",
      async () => (await client.deployment(preview.id)).instances.length === 1,
    );
    await visitors.leave();
  },
};
