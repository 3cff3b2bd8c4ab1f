import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** An application of a demonstration. Its front page says which version it is, and which process answers. */
export interface DemoApp {
  readonly version: string;
  readonly build?: string;
  /** For `slipway.json`. */
  readonly settings?: Readonly<Record<string, unknown>>;
  /** JavaScript that runs before it listens. */
  readonly before?: string;
}

export interface Answer {
  readonly version: string;
  readonly pid: number;
  readonly region: string;
  /** Of an application in a cluster, in place of `pid`. */
  readonly pod?: string;
}

export function writeApp(
  folder: string,
  name: string,
  { version, build, settings, before = "" }: DemoApp,
): string {
  mkdirSync(folder, { recursive: true });
  const scripts = { start: "node server.js", ...(build === undefined ? {} : { build }) };
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name, scripts }));
  writeFileSync(join(folder, "slipway.json"), JSON.stringify(settings ?? {}));
  writeFileSync(
    join(folder, "server.js"),
    `${before}
const answer = { version: ${JSON.stringify(version)}, pid: process.pid, region: process.env.REGION };
require("node:http")
  .createServer((request, response) => response.end(JSON.stringify(answer)))
  .listen(process.env.PORT, process.env.HOST);
`,
  );
  return folder;
}
