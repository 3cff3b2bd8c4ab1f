import type { Demo } from "./demo.ts";

export const failedRegion: Demo = {
  number: 6,
  name: "failed-region",
  promise:
    "A version that fails to start in one region gets no traffic, unless its settings allow one region to lag.",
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
      "The deployment fails and reports the reason.",
      [failed.status, failed.failure?.code],
      ["failed", "region_unhealthy"],
    );
    stage.see(
      "The deployment failed after three starts, without waiting for the timeout.",
      /it was started 3 times/.test(failed.failure?.message ?? ""),
    );
    await stage.awaitThat(
      "Its instances are stopped in all regions.",
      async () => (await client.deployment(failed.id)).instances.length === 0,
    );
    stage.see("The previous version is still live.", (await stage.environment("shop")).live, first.id);

    stage.tell('The version is deployed again with "ready": "all but one".');
    const settings = { regions, ready: "all but one" };
    const partly = await stage.deploy("shop", { version: "three", settings, before });
    stage.see("The deployment is live in the healthy region.", partly.isLive);
    stage.release("mended");
    await stage.awaitThat("After the fault is fixed, the other region catches up automatically.", async () =>
      (await client.deployment(partly.id)).instances.every(({ status }) => status === "healthy"),
    );
    await visitors.leave();
    stage.see(`None of the ${visitors.visits.length} requests failed.`, visitors.failures, []);
  },
};
