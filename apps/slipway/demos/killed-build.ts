import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const killedBuild: Demo = {
  number: 12,
  name: "killed-build",
  promise:
    "If a build is killed externally, only its own deployment fails, and the next build takes its slot.",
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
    await stage.awaitThat("Two builds are running, which is the limit for the previews of one project.", () =>
      slots.every((slot) => stage.buildsOf(`held-${slot}`).length === 1),
    );
    const next = await stage.begin("shop", { version: "next" }, "next");
    stage.see("A third deployment is queued.", (await stage.client.deployment(next)).status, "queued");
    for (const pid of stage.buildsOf("held-0")) signal(pid, "SIGKILL");
    const { status, failure } = await stage.ended(held[0] ?? "");
    stage.see(
      "One build is killed. Its deployment fails and reports the reason.",
      [status, failure?.code],
      ["failed", "build_oom"],
    );
    stage.see("The third deployment is built and goes live.", (await stage.ended(next)).isLive);
    stage.release("held-1");
    stage.see("The other build is not affected.", (await stage.ended(held[1] ?? "")).isLive);
  },
};
