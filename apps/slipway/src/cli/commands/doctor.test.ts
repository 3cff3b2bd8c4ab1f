import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { runCommandLine } from "../program.ts";
import { CommandHarness } from "../testing/command-harness.ts";

for (const [when, hasUrl] of [
  ["while the server waits for its database", false],
  ["if SLIPWAY_URL names another server", true],
])
  it(`doctor fails the region check that it cannot run ${when}`, async () => {
    await using harness = await CommandHarness.open();
    const { folder, api } = harness;
    const facts = { pid: process.pid, startedAt: "", waitsFor: "The database is unavailable." };
    writeFileSync(folder.file("run.json"), JSON.stringify(facts));
    writeFileSync(folder.file("kubeconfig"), "{}");
    const kubernetes = { eu: { kubeconfig: folder.file("kubeconfig"), namespace: "apps" } };
    writeFileSync(folder.file("settings.json"), JSON.stringify({ applications: "images", kubernetes }));
    let output = "";
    const write = (text) => (output += text);
    await runCommandLine(["doctor", "--json", "--config=settings.json"], {
      ...harness.caller({ write, printError: write }),
      environment: { SLIPWAY_DATA: folder.path, ...(hasUrl && { SLIPWAY_URL: api.url }) },
    });
    const findingFor = (name) => JSON.parse(output).find(({ subject }) => subject === name);
    assert.match(findingFor("regions").text, /^not checked: The database is unavailable/);
    assert.equal(findingFor("regions").isFine, false);
    assert.equal(findingFor("Slipway").text, `starting as process ${process.pid}`);
  });

it("doctor ignores the token of another server, and both doctor and status report a live deployment whose region is no longer configured", async () => {
  await using harness = await CommandHarness.open();
  const { folder, api } = harness;
  api.world.machine.builder.settings = { regions: ["fra", "iad"] };
  await api.world.deploy();
  Object.assign(api.world.machine.regions[0], { name: "renamed", list: () => [] });
  writeFileSync(
    folder.file("run.json"),
    JSON.stringify({ pid: process.pid, startedAt: "", control: api.url }),
  );
  const { output } = await harness.run(
    "doctor",
    "--json",
    `--data=${folder.path}`,
    "--applications=images",
    "--token=for-another-server",
  );
  const { isFine, text } = JSON.parse(output).find(({ subject }) => subject === "region fra");
  assert.match(text, /^the region is not configured/);
  assert.equal(isFine, false);
  assert.deepEqual(JSON.parse((await harness.run("status")).output).regionNotes, [`fra: ${text}.`]);
});

it("doctor does not show a skipped database check as passed", async () => {
  await using harness = await CommandHarness.open();
  const { folder, api } = harness;
  writeFileSync(folder.file("slipway.db"), "The rows of this data directory are in mysql://db/slipway\n");
  writeFileSync(
    folder.file("run.json"),
    JSON.stringify({ pid: process.pid, startedAt: "", control: api.url }),
  );
  const { output } = await harness.run("doctor", `--data=${folder.path}`, "--applications=images");
  assert.match(output, /^- database .* was not checked/m);
});
