import type { Demo } from "./demo.ts";

const PUSHES = 30;

export const pushBurst: Demo = {
  number: 10,
  name: "push-burst",
  promise:
    "In a burst of deployments, the running build and the newest deployment proceed. The others are superseded.",
  play: async (stage) => {
    const { client } = stage;
    const directory = stage.app("shop", { version: "first", build: stage.heldBuild("first") });
    const first = await client.deploy({ directory });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("first").length === 1);
    stage.app("shop", { version: "newest", build: stage.heldBuild("newest") });
    stage.tell(`${PUSHES} more deployments are submitted.`);
    const ids: string[] = [];
    for (let push = 0; push < PUSHES; push++) ids.push((await client.deploy({ directory })).id);
    const newest = ids.at(-1) ?? "";
    stage.release("newest");
    stage.see("The newest deployment is live.", (await stage.ended(newest)).isLive);
    stage.release("first");
    await stage.ended(first.id);
    const others = await Promise.all(ids.slice(0, -1).map((id) => stage.ended(id)));
    const built = others.filter(({ status }) => status !== "superseded");
    stage.see("At most two of the others were built. The rest were skipped.", built.length <= 2);
    stage.see(
      "No deployments are queued or building.",
      (await client.deployments({ status: ["queued", "building"] })).length,
      0,
    );
  },
};
