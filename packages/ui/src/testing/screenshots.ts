/** Takes the screenshots for the docs. */
import { join } from "node:path";

import { openTab, WIDE } from "./browser-tabs.ts";
import { launch } from "./browser.ts";

type Shot = {
  readonly name: string;
  readonly path: string;
  readonly height: number;
  readonly colorScheme?: "light" | "dark";
};

export async function saveScreenshots(url: string, directory: string, shots: readonly Shot[]): Promise<void> {
  await using browser = await launch();
  for (const { name, path, height, colorScheme = "light" } of shots) {
    const page = await openTab({
      browser,
      complaints: [],
      look: { viewport: { ...WIDE.viewport, height }, colorScheme },
    });
    await page.goto(`${url}/#/${path}`);
    // Use a fixed delay, because no single element indicates that all of the page's requests have finished.
    await page.waitForTimeout(3_000);
    await page.screenshot({ path: join(directory, `${name}.png`) });
    await page.close();
  }
}
