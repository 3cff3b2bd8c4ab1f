import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { apiUrl, fetchPage, startLive, TestData } from "../testing/slipway-process.ts";
import { SlipwayClient } from "../web/api/client.ts";

const SERVER = `require("node:http").createServer(({ url }, response) => {
  if (url.startsWith("/page")) console.log("served", url);
  response.writeHead(url === "/page/broken" ? 500 : 200).end();
}).listen(process.env.PORT);`;

it("traffic and log times are recorded across a restart, including while Slipway is down", async () => {
  await using data = new TestData();
  using app = new TemporaryDirectory();
  const settings = { name: "shop", build: "echo built", release: "echo migrated", start: "node web.cjs" };
  writeFileSync(app.file("web.cjs"), SERVER);
  writeFileSync(app.file("slipway.json"), JSON.stringify(settings));
  const { slipway, port } = await startLive(data, app.path);
  let client = new SlipwayClient({ url: apiUrl(data) });
  const counted = async () => {
    const { points } = await client.traffic({ project: "shop" }, { last: "15m" });
    return ["requests", "serverErrors"].map((name) => points.reduce((sum, point) => sum + point[name], 0));
  };
  await fetchPage(port, "shop.localhost", "/page/first");
  await until(async () => (await counted())[0] > 0);
  assert.deepEqual(await counted(), [1, 0]);

  await slipway.kill();
  const killedAt = Date.now();
  await fetchPage(port, "shop.localhost", "/page/broken");
  await startLive(data);
  const restartedAt = Date.now();
  client = new SlipwayClient({ url: apiUrl(data) });
  await until(async () => (await counted())[0] > 1);
  assert.deepEqual(await counted(), [2, 1]);

  const [id] = data.deployments();
  const following = client.followLogEntries(id, { source: "*" });
  const { entries } = (await following.next()).value;
  assert.deepEqual(
    entries
      .filter(({ text }) => !text.startsWith("[slipway]"))
      .map(({ source, text }) => `${source}: ${text}`),
    ["fra: migrated", "fra: served /page/first", "fra: served /page/broken"],
  );
  assert.ok(entries[0].at < killedAt && killedAt <= entries.at(-1).at && entries.at(-1).at < restartedAt);
  await fetchPage(port, "shop.localhost", "/page/last");
  assert.equal((await following.next()).value.entries[0].text, "served /page/last");
  await following.return(undefined);

  const built = (await client.logEntries(id)).entries.find(({ text }) => text === "built");
  const { createdAt, liveAt } = await client.deployment(id);
  assert.ok(createdAt <= built.at && built.at <= liveAt);
});
