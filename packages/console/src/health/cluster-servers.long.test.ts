/** Tests how the health page shows servers that share a log. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";

import {
  EngineProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS, TOKEN_SETTINGS } from "../testing/console-harness.ts";
import { sampleServices } from "../testing/sample-services.ts";

const options =
  postgresPrograms() === undefined ? { skip: "needs a server: apt-get install postgresql" } : IN_BROWSER;

describe("the servers of a cluster", options, () => {
  const directory = new TemporaryDirectory();
  let database: PostgresServer;
  let second: EngineProcess;
  before(async () => {
    database = await PostgresServer.start();
  });
  const settings = () => ({ "log.url": database.url() });
  const harness = new ConsoleHarness(sampleServices, settings);
  const leading = async (): Promise<string> =>
    (await harness.holdfast.admin.cluster()).servers[0]?.name ?? "";

  before(async () => {
    second = await EngineProcess.start({
      data: directory.path,
      settings: settings(),
      environment: TOKEN_SETTINGS,
    });
    await until(async () => (await harness.holdfast.admin.cluster()).servers.length === 2);
  });
  after(async () => {
    await second.kill();
    await database.stop();
    directory[Symbol.dispose]();
  });

  test("a viewer sees the leader but no handover button", async () => {
    const page = await harness.open("/health", TOKENS["vera:viewer"]);
    const rows = page.locator(".servers li");
    await rows.filter({ hasText: "Follower since" }).waitFor();
    assert.match(await rows.first().innerText(), new RegExp(`^${await leading()}\\s+Leader since `));
    assert.equal(await page.getByRole("button", { name: /lead/ }).count(), 0);
  });

  test("an operator hands over leadership, and the page keeps working", async () => {
    const before = await leading();
    const page = await harness.open("/health", TOKENS["otto:operator"]);
    await press(page, "Hand over leadership…");
    await page.getByLabel(/^Reason/).fill("a new disk");
    await press(page, "Hand over");
    await page.getByText(/ is now the leader\.$/).waitFor();
    const next = await leading();
    assert.notEqual(next, before);
    await page.locator(".servers li", { hasText: "Leader since" }).filter({ hasText: next }).waitFor();
    const { items } = await harness.holdfast.admin.audit({ action: "hand over" });
    assert.deepEqual([items[0]?.name, items[0]?.target, items[0]?.reason], ["otto", before, "a new disk"]);
  });

  test("with partitions, shows which server leads which partitions", async (t) => {
    const info = await harness.holdfast.admin.cluster();
    const servers = (...names: string[]) =>
      names.map((name, index) => ({
        ...info.servers[0],
        name,
        role: index === 0 ? "leading" : "following",
        behind: index === 0 ? 0 : 2,
      }));
    const partitions = [servers("a", "b"), servers("b", "a", "c"), servers("a"), servers()].map(
      (each, id) => ({ id, servers: each, holders: ["a", "b", "d"] }),
    );
    const members = ["a", "b", "c", "d", "e"].map((name) => ({ name, status: name === "d" ? "down" : "up" }));
    const page = await harness.open("/health", TOKENS["vera:viewer"]);
    await page.route("**/cluster", (route) =>
      route.fulfill({ json: { ...info, servers: partitions[0].servers, partitions, members } }),
    );
    t.after(() => page.unroute("**/cluster"));
    await page.getByText("The leader of partition 3 did not respond.").waitFor();
    await page.getByText("Partition 2 has no followers").waitFor();
    await page.getByText("Partition 0 has only 2 of 3 copies.").waitFor();
    const rows = await page.locator(".servers li").allInnerTexts();
    assert.deepEqual(
      rows.map((text) => text.replace(info.servers[0].version, "").replaceAll(/\s+/g, " ").trim()),
      [
        "a Leads partitions 0, 2 Follows partition 1 (2 entries behind)",
        "b Leads partition 1 Follows partition 0 (2 entries behind)",
        "c Leads no partitions Follows partition 1 (2 entries behind)",
        "d Down",
        "e Runs no partitions",
      ],
    );
  });

  test("are legible, work with a screen reader and fit the window", async () => {
    await harness.checkUse(["/health"]);
  });
});
