/** Runs the commands that console pages offer, as if a user had copied them into a shell. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

import { heading, press } from "../../../ui/src/testing/browser-tabs.ts";
import { TOKEN, type ConsoleHarness } from "./console-harness.ts";

const PROGRAM = join(import.meta.dirname, "../../../cli/bin/holdfast.mjs");
const SHELL = `holdfast() { "${process.execPath}" "${PROGRAM}" "$@"; }; curl() { command curl --fail-with-body --silent --show-error "$@"; }; `;
const environment = { ...process.env, HOLDFAST_TOKEN: TOKEN };

/** Returns the error messages of the commands that fail. */
export async function failedCommands(
  harness: ConsoleHarness,
  paths: readonly string[],
  ways: readonly string[] = ["CLI", "SQL", "curl"],
): Promise<readonly string[]> {
  const failed: string[] = [];
  const page = await harness.open("/");
  for (const path of paths) {
    // Leave the page first, so that the commands are closed even if only the query differs.
    await page.goto("about:blank");
    await page.goto(`${harness.server.adminUrl}/#${path}`);
    await heading(page);
    await press(page, "CLI");
    const commands = page.getByRole("region", { name: "Equivalent commands" });
    for (const way of ways) {
      const command = await commands.getByRole("group", { name: way }).locator("code").innerText();
      await promisify(execFile)("bash", ["-c", SHELL + command], { env: environment }).catch((error: Error) =>
        failed.push(`${path}: ${error.message}`),
      );
    }
  }
  return failed;
}
