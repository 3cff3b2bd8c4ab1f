/** Installs the npm tools of the rehearsal, and runs Verdaccio as a company's registry. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { cachedBuild, Child, freePort, runProgram, until } from "@holdfast/testkit";

const TOOLS = ["verdaccio@6.10.4", "publint@0.3.25", "@arethetypeswrong/cli@0.18.5"];

/** Returns the path of a tool's script. */
export async function npmTool(name: "verdaccio" | "publint" | "attw"): Promise<string> {
  const installed = await cachedBuild("release-tools", TOOLS, async (directory) => {
    await runProgram("npm", [
      "install",
      "--prefix",
      directory,
      "--no-audit",
      "--no-fund",
      "--ignore-scripts",
      ...TOOLS,
    ]);
  });
  return join(installed, "node_modules/.bin", name);
}

/** Anyone can publish `holdfast` and `slipway`. Only other packages come from the machine's own registry. */
export async function startNpmRegistry(directory: string): Promise<{ url: string; server: Child }> {
  const url = `http://127.0.0.1:${await freePort()}`;
  const own = { access: "$all", publish: "$all" };
  const settings = {
    listen: url,
    storage: join(directory, "storage"),
    uplinks: {
      machine: { url: (await runProgram("npm", ["config", "get", "registry"])).trim(), timeout: "5m" },
    },
    packages: { holdfast: own, slipway: own, "**": { access: "$all", proxy: "machine" } },
    web: { enable: false },
    log: { type: "stdout", level: "warn" },
  };
  const file = join(directory, "config.yaml");
  writeFileSync(file, JSON.stringify(settings));
  const server = new Child({
    command: process.execPath,
    args: [await npmTool("verdaccio"), "--config", file],
  });
  await until(
    async () => (await fetch(`${url}/-/ping`).catch(() => undefined))?.ok,
    () => server.output,
    { pauseMs: 100 },
  );
  return { url, server };
}
