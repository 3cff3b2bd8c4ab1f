import type { Demo } from "./demo.ts";

export const idlePreview: Demo = {
  number: 15,
  name: "idle-preview",
  promise: "A preview that nobody visits is stopped. The next visitor starts it, and gets the page.",
  play: async (stage) => {
    const { client } = stage;
    const preview = await stage.deploy("shop", { version: "next", settings: { idleStop: "1s" } }, "next");
    stage.see("A preview is live.", preview.isLive);
    await stage.awaitThat(
      "Nobody comes, so it is stopped.",
      async () => (await client.deployment(preview.id)).status === "stopped",
    );
    const visit = await stage.ask("shop-next");
    stage.see("A visitor comes, and gets the page.", [visit.status, visit.answer?.version], [200, "next"]);
    // Keep sending traffic, or the preview would soon be stopped again.
    const visitors = stage.visit("shop-next", 10);
    await stage.awaitThat(
      "It runs again.",
      async () => (await client.deployment(preview.id)).instances.length === 1,
    );
    await visitors.leave();
  },
};
