import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { it } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import {
  apiUrl,
  callLegacyRoute,
  fetchPage,
  startLive,
  TestData,
  untilNothingRuns,
} from "../testing/slipway-process.ts";
import { SlipwayClient } from "../web/api/client.ts";

/** Creates an application whose command records its starts and ends, and does not end while the file "hold" exists. */
function createApplication() {
  const [folder, notes] = [new TemporaryDirectory(), new TemporaryDirectory()];
  const schedules = { tick: { cron: "*/2 * * * * *", command: "sh tick.sh" } };
  const files = {
    "slipway.json": JSON.stringify({ name: "shop", start: "node web.cjs", schedules }),
    "web.cjs": `require("node:http").createServer((_, response) => response.end(process.env.DEPLOYMENT)).listen(process.env.PORT);`,
    "tick.sh": `
      record() { echo "$SLIPWAY_SCHEDULE_DUE $DEPLOYMENT" >> "${notes.path}/$1"; }
      record started
      if [ -e "${notes.file("hold")}" ]; then record held; fi
      while grep -q "$SLIPWAY_SCHEDULE_DUE" "${notes.file("held")}" && [ -e "${notes.file("hold")}" ]; do sleep 0.2; done
      cat web.cjs > /dev/null && record ended && echo "$SLIPWAY_SCHEDULE is done"`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(folder.file(name), text);
  for (const name of ["started", "held", "ended"]) writeFileSync(notes.file(name), "");
  const read = (name: string): string[] => readFileSync(notes.file(name), "utf8").split("\n").slice(0, -1);
  return {
    directory: folder.path,
    read,
    /** Makes the next run wait, and returns its record. */
    async holdNextRun(): Promise<string> {
      const count = read("held").length;
      writeFileSync(notes.file("hold"), "");
      await until(() => read("held").length > count, "a run that waits");
      return read("held")[count] ?? "";
    },
    release: (): void => rmSync(notes.file("hold")),
  };
}

it("a local command starts once per occurrence across a deployment, a rollback and kill -9", async () => {
  await using data = new TestData();
  const app = createApplication();
  const { slipway, port } = await startLive(data, app.directory);
  const live = async (): Promise<string> => (await fetchPage(port, "shop.localhost")).body;
  for (const [path, body] of [
    ["/deploy", { directory: app.directory }],
    ["/rollback", {}],
  ] as const) {
    const run = await app.holdNextRun();
    const before = await live();
    assert.ok(run.endsWith(before), run);
    await callLegacyRoute(data, path, body);
    const client = new SlipwayClient({ url: apiUrl(data) });
    await until(
      async () => (await client.deployment(before)).status === "stopped",
      "the replaced version to stop",
    );
    app.release();
    await until(() => app.read("ended").includes(run), "the run to outlive its version");
  }

  const interrupted = await app.holdNextRun();
  assert.ok(interrupted.endsWith(await live()), interrupted);
  const heldCount = app.read("held").length;
  await slipway.kill();
  const restarted = await startLive(data);
  await until(() => app.read("held").length > heldCount, "a run after the restart");
  const client = new SlipwayClient({ url: apiUrl(data) });
  const lastRun = async () => (await client.projects())[0]?.environments[0]?.schedules?.[0]?.last;
  assert.partialDeepStrictEqual(await lastRun(), {
    outcome: "interrupted",
    dueAt: Date.parse(interrupted.split(" ")[0] ?? ""),
  });
  app.release();
  await until(async () => (await lastRun())?.outcome === "succeeded", "a successful run");
  assert.ok((await client.scheduleLog({ project: "shop" }, "tick")).lines.includes("tick is done"));

  await restarted.slipway.terminate();
  await untilNothingRuns(data);
  const dueTimes = app.read("started").map((line) => line.split(" ")[0]);
  assert.deepEqual(dueTimes, [...new Set(dueTimes)]);
  assert.ok(!app.read("ended").includes(interrupted));
});

it("a static site keeps the dependencies of its scheduled command", async () => {
  await using data = new TestData();
  const folder = new TemporaryDirectory();
  const schedules = { tick: { cron: "*/2 * * * * *", command: "node tick.cjs" } };
  const files = {
    "slipway.json": JSON.stringify({ name: "shop", static: "public", build: "sh install.sh", schedules }),
    "install.sh": `mkdir node_modules && echo 'module.exports = "hello"' > node_modules/greeting.js`,
    "public/index.html": "home",
    "tick.cjs": `console.log(require("greeting"), process.env.SLIPWAY_SCHEDULE);`,
  };
  mkdirSync(folder.file("public"));
  for (const [name, text] of Object.entries(files)) writeFileSync(folder.file(name), text);
  const { slipway, port } = await startLive(data, folder.path);
  const client = new SlipwayClient({ url: apiUrl(data) });
  const last = await until(
    async () => (await client.projects())[0]?.environments[0]?.schedules?.[0]?.last,
    "a completed run",
  );
  const { lines } = await client.scheduleLog({ project: "shop" }, "tick");
  assert.deepEqual([last.outcome, lines], ["succeeded", ["hello tick"]]);
  assert.equal((await fetchPage(port, "shop.localhost")).body, "home");
  await slipway.terminate();
  await untilNothingRuns(data);
});
