import type { Demo } from "./demo.ts";

export const failedRegion: Demo = {
  number: 6,
  name: "failed-region",
  promise:
    "A version that does not start in a region changes nothing for visitors, unless its owner allows one region to be late.",
  play: async (stage) => {
    const { client } = stage;
    const regions = ["fra", "iad"];
    // The application crashes in one region until the file exists.
    const before = `if (process.env.REGION === "iad" && !require("fs").existsSync("${stage.folder}/mended")) process.exit(1);`;
    const first = await stage.deploy("shop", { version: "one", settings: { regions } });
    const visitors = stage.visit("shop", 50);
    stage.tell("A new version crashes in one of its two regions.");
    const failed = await stage.deploy("shop", { version: "two", settings: { regions }, before });
    stage.see(
      "It fails, and says why.",
      [failed.status, failed.failure?.code],
      ["failed", "region_unhealthy"],
    );
    stage.see(
      "It was given up after three starts, not at the end of its time.",
      /it was started 3 times/.test(failed.failure?.message ?? ""),
    );
    await stage.awaitThat(
      "Nothing of it runs any more, in any region.",
      async () => (await client.deployment(failed.id)).instances.length === 0,
    );
    stage.see("The version before is live.", (await stage.environment("shop")).live, first.id);

    stage.tell('It is deployed again with "ready": "all but one".');
    const settings = { regions, ready: "all but one" };
    const partly = await stage.deploy("shop", { version: "three", settings, before });
    stage.see("It is live in the other region.", partly.isLive);
    stage.release("mended");
    await stage.awaitThat("When the fault is mended, the late region follows by itself.", async () =>
      (await client.deployment(partly.id)).instances.every(({ status }) => status === "healthy"),
    );
    await visitors.leave();
    stage.see(`None of ${visitors.visits.length} visits got an error.`, visitors.failures, []);
  },
};
