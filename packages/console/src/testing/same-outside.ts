/** Runs the commands shown at the bottom of console pages, as if a user had copied them into a shell. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

import { heading } from "../../../ui/src/testing/tabs.ts";
import { TOKEN, type ConsoleHarness } from "./console-harness.ts";

const PROGRAM = join(import.meta.dirname, "../../../cli/bin/holdfast.mjs");
const SHELL = `holdfast() { "${process.execPath}" "${PROGRAM}" "$@"; }; curl() { command curl --fail-with-body --silent --show-error "$@"; }; `;
const environment = { ...process.env, HOLDFAST_TOKEN: TOKEN };

/** Returns the error messages of the commands that fail. */
export async function failedCommands(
  harness: ConsoleHarness,
  paths: readonly string[],
): Promise<readonly string[]> {
  const failed: string[] = [];
  const page = await harness.open("/");
  for (const path of paths) {
    await page.goto(`${harness.server.adminUrl}/#${path}`);
    await heading(page);
    const line = page.getByRole("region", { name: "Equivalent command" });
    for (const way of ["CLI", "SQL", "curl"]) {
      await line.getByRole("button", { name: way }).click();
      const command = await line.locator("code").innerText();
      await promisify(execFile)("bash", ["-c", SHELL + command], { env: environment }).catch((error: Error) =>
        failed.push(`${path}: ${error.message}`),
      );
    }
  }
  return failed;
}
