/** Tests choosing the deployment of a restart, a resume and a move in a browser. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

/** Version 1 fails or pauses. The other versions return their number. */
const shop = (version) =>
  service(
    "shop",
    { retry: { attempts: 1 } },
    {
      order: async (ctx, isTerminal: boolean) => {
        await ctx.run("reserve", () => {});
        return ctx.run("charge", () => {
          if (version === 1) throw isTerminal ? new TerminalError("declined") : new Error("down");
          return version;
        });
      },
    },
  );

const CASES = [
  { action: "restart", button: "Restart from failed step…", one: "Restart", many: "Restart 1" },
  { action: "resume", button: "Resume on deployment…", one: "Resume invocation", many: "Resume 1" },
  { action: "move", button: "Move to deployment…", one: "Move invocation", many: "Move 1" },
];

describe("the choice of a deployment", IN_BROWSER, () => {
  const harness = new ConsoleHarness([shop(1)]);
  const get = (id) => harness.holdfast.admin.invocations.get(id);
  const ids = new Map();
  /** Neither the original deployment nor the latest one, so no default selects it. */
  let chosen;

  before(async () => {
    for (const { action } of CASES)
      for (const scope of ["one", "many"]) {
        const id = await harness.send(["shop", "order"], action === "restart");
        await until(async () => ["paused", "completed"].includes((await get(id)).status), "the failure");
        ids.set(`${action} ${scope}`, id);
      }
    chosen = await harness.deploy([shop(2)]);
    await harness.deploy([shop(3)]);
  });

  for (const { action, button, ...confirmations } of CASES)
    for (const [scope, confirmation] of Object.entries(confirmations))
      test(`a ${action} of ${scope === "one" ? "one invocation" : "a selection"} uses the chosen deployment`, async () => {
        const id = ids.get(`${action} ${scope}`);
        const page = await harness.open(scope === "one" ? `/invocations/${id}` : `/invocations?ids=${id}`);
        if (scope === "many") await page.getByRole("row").getByRole("checkbox").last().check();
        await press(page, button);
        const dialog = page.getByRole("dialog");
        await dialog.getByRole("combobox", { name: "Deployment" }).selectOption(chosen);
        await dialog.getByRole("button", { name: confirmation, exact: true, disabled: false }).waitFor();
        await press(dialog, confirmation);
        await until(async () => {
          const { restartedAs, deployment } = await get(id);
          return action === "restart" ? restartedAs !== undefined : deployment === chosen;
        }, `the ${action}`);
        const { restartedAs = id } = await get(id);
        if (action === "move") assert.equal((await get(id)).status, "paused");
        else assert.equal(await harness.holdfast.invocation(restartedAs).attach(), 2);
      });
});
