/** Regenerates the screenshots in docs/operations/console from the "bad morning" scenario. */
import { join } from "node:path";

import { launch } from "../../../ui/src/testing/browser.ts";
import { openTab } from "../../../ui/src/testing/tabs.ts";
import { badMorning } from "./bad-morning.ts";

const DIRECTORY = join(import.meta.dirname, "../../../../docs/operations/console");

await using opened = new AsyncDisposableStack();
const { server, holdfast } = await badMorning(opened);
await using browser = await launch();
const { items } = await holdfast.admin.invocations.list({
  service: "billing",
  status: ["backing-off"],
});

const shots = [
  { name: "overview", path: "", awaited: "article", height: 760 },
  { name: "invocation", path: `invocations/${items[0]?.id}`, awaited: "main h2", height: 900 },
  { name: "failures", path: "failures", awaited: "main bdi", height: 560, colorScheme: "dark" as const },
  { name: "object", path: "objects/accounts/ada", awaited: "main li", height: 620 },
  { name: "plots", path: "services/billing", awaited: "[aria-label=History] svg", height: 1_400 },
];
for (const { name, path, awaited, height, colorScheme = "light" } of shots) {
  const page = await openTab({
    browser,
    complaints: [],
    look: { viewport: { width: 1_080, height }, colorScheme },
  });
  await page.goto(`${server.adminUrl}/#/${path}`);
  await page.locator(awaited).first().waitFor();
  // Use a fixed delay, because no single element indicates that the page's remaining requests have finished.
  await page.waitForTimeout(2_000);
  const subject = name === "plots" ? page.getByRole("region", { name: "History" }) : page;
  await subject.screenshot({ path: join(DIRECTORY, `${name}.png`) });
}
