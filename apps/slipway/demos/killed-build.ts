import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const killedBuild: Demo = {
  number: 12,
  name: "killed-build",
  promise: "A build that is killed from outside fails its own deployment, and makes room for the next one.",
  play: async (stage) => {
    const slots = [0, 1];
    const held: string[] = [];
    for (const slot of slots)
      held.push(
        await stage.begin(
          "shop",
          { version: "held", build: stage.heldBuild(`held-${slot}`) },
          `preview-${slot}`,
        ),
      );
    await stage.awaitThat("Two builds run: that is as many as the previews of a project may have.", () =>
      slots.every((slot) => stage.buildsOf(`held-${slot}`).length === 1),
    );
    const next = await stage.begin("shop", { version: "next" }, "next");
    stage.see("A third one waits.", (await stage.client.deployment(next)).status, "queued");
    for (const pid of stage.buildsOf("held-0")) signal(pid, "SIGKILL");
    const { status, failure } = await stage.ended(held[0] ?? "");
    stage.see(
      "One of them is killed: its deployment fails, and says why.",
      [status, failure?.code],
      ["failed", "build_oom"],
    );
    stage.see("The third one is built, and live.", (await stage.ended(next)).isLive);
    stage.release("held-1");
    stage.see("The other build was not disturbed.", (await stage.ended(held[1] ?? "")).isLive);
  },
};
