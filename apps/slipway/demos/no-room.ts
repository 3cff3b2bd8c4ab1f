import type { Demo } from "./demo.ts";

export const noRoom: Demo = {
  number: 16,
  name: "no-room",
  promise:
    "If there is capacity for only one of two deployments, one goes live and the other reports the exceeded limit.",
  settings: ["--instances-max", "3"],
  play: async (stage) => {
    const settings = { instances: 2 };
    stage.tell("The limit is three instances. Two deployments start, and each needs two instances.");
    const ends = await Promise.all(
      ["shop", "blog"].map((name) => stage.deploy(name, { version: "one", settings })),
    );
    stage.see("One deployment is live.", ends.filter(({ isLive }) => isLive).length, 1);
    const refused = ends.find(({ isLive }) => !isLive);
    stage.see(
      "The other deployment failed because it exceeds the instance limit.",
      refused?.failure?.code,
      "quota_exceeded",
    );
    const live = ends.find(({ isLive }) => isLive)?.project ?? "";
    stage.see("The live deployment serves requests.", (await stage.ask(live)).status, 200);
  },
};
