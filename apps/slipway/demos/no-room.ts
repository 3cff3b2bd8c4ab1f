import type { Demo } from "./demo.ts";

export const noRoom: Demo = {
  number: 16,
  name: "no-room",
  promise: "Of two deployments that fit only alone, one is live, and the other one says what is missing.",
  settings: ["--instances-max", "3"],
  play: async (stage) => {
    const settings = { instances: 2 };
    stage.tell("Three instances may run. Two deployments begin, and each needs two.");
    const ends = await Promise.all(
      ["shop", "blog"].map((name) => stage.deploy(name, { version: "one", settings })),
    );
    stage.see("One is live.", ends.filter(({ isLive }) => isLive).length, 1);
    const refused = ends.find(({ isLive }) => !isLive);
    stage.see("The other one has failed for want of room.", refused?.failure?.code, "quota_exceeded");
    const live = ends.find(({ isLive }) => isLive)?.project ?? "";
    stage.see("Visitors of the first one are served.", (await stage.ask(live)).status, 200);
  },
};
