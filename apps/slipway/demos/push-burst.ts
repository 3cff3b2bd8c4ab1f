import type { Demo } from "./demo.ts";

const PUSHES = 30;

export const pushBurst: Demo = {
  number: 10,
  name: "push-burst",
  promise:
    "Of many deployments in a row, the one that is being built and the newest one run. The others make room.",
  play: async (stage) => {
    const { client } = stage;
    const directory = stage.app("shop", { version: "first", build: stage.heldBuild("first") });
    const first = await client.deploy({ directory });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("first").length === 1);
    stage.app("shop", { version: "newest", build: stage.heldBuild("newest") });
    stage.tell(`${PUSHES} more follow.`);
    const ids: string[] = [];
    for (let push = 0; push < PUSHES; push++) ids.push((await client.deploy({ directory })).id);
    const newest = ids.at(-1) ?? "";
    stage.release("newest");
    stage.see("The newest one is live.", (await stage.ended(newest)).isLive);
    stage.release("first");
    await stage.ended(first.id);
    const others = await Promise.all(ids.slice(0, -1).map((id) => stage.ended(id)));
    const built = others.filter(({ status }) => status !== "superseded");
    stage.see("Few others were begun; all the rest was skipped.", built.length <= 2);
    stage.see(
      "Nothing waits any more.",
      (await client.deployments({ status: ["queued", "building"] })).length,
      0,
    );
  },
};
