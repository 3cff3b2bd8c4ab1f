/**
 * Creates `golden.tar.gz`, the data directory of a Slipway of release 0.1 that was killed with work in flight.
 *
 *     git worktree add ../old 8fc2ad8 && (cd ../old && npm ci)
 *     node apps/slipway/src/platform/upgrade/testing/make-golden.ts ../old
 *
 * If a directory is given as the second argument, the data and sources are left there for manual testing instead.
 * After replacing the archive, update `WRITTEN_AT` in `upgrade.slow.test.ts`.
 */

import { execFileSync, spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const [checkout = "", location] = process.argv.slice(2);
const root = resolve(location ?? join(tmpdir(), "slipway-golden"));
const data = join(root, "data");
const hold = join(root, "hold");
const LARGE_BYTES = 500_000_000;

const SERVER = `const { appendFileSync, existsSync, readFileSync } = require("node:fs");
require("node:http").createServer((request, response) => {
  if (request.url.startsWith("/note/")) appendFileSync("notes.txt", request.url.slice(6) + "\\n");
  const notes = existsSync("notes.txt") ? readFileSync("notes.txt", "utf8") : "";
  response.end(JSON.stringify({ version: VERSION, notes }));
}).listen(process.env.PORT, process.env.HOST);
`;

rmSync(root, { recursive: true, force: true });
const shop = application("shop", "shop one");
const blog = application("blog", "blog one");
const broken = application("broken", "broken", { build: "echo this cannot be built && exit 3" });
const twin = application("a/twin", "twin of a");
const otherTwin = application("b/twin", "twin of b");
const slow = application("slow", "slow", { build: `node -e "while (fs.existsSync('${hold}'));"` });
const late = application("late", "late");
writeFileSync(hold, "");

const slipway = spawn(
  join(checkout, "node_modules/.bin/node"),
  [
    join(checkout, "apps/slipway/src/main.ts"),
    shop,
    "--data",
    data,
    "--edge-port",
    "0",
    "--control-port",
    "0",
  ],
  { stdio: ["ignore", "inherit", "inherit"], env: { ...process.env, npm_execpath: "" } },
);
await until(() => control() !== undefined);
for (const app of [blog, twin, otherTwin]) await post("/deploy", { directory: app });
await post("/deploy", { directory: application("shop", "shop two") });
await post("/deploy", { directory: application("blog", "blog two") });
await post("/rollback", { app: "blog" });
await post("/deploy", { directory: broken }, 422);
await writeNote("shop", "written by a visitor");
void post("/deploy", { directory: slow }).catch(() => undefined);
await until(() => ledgerOf("slow").includes('"build"'));
// Slipway is killed before it can finish packing this file.
const large = join(late, "large.bin");
writeFileSync(large, "");
truncateSync(large, LARGE_BYTES);
void post("/deploy", { directory: late }).catch(() => undefined);
await until(() => ledgerOf("late").includes('"upload"'));
slipway.kill("SIGKILL");
await sleep(1_000);
rmSync(large);
rmSync(hold);

if (location === undefined) {
  const golden = fileURLToPath(new URL("golden.tar.gz", import.meta.url));
  const left = ["engine/lock.json", "run.json", "work", "store/incoming"].map(
    (path) => `--exclude=./${path}`,
  );
  execFileSync("tar", ["-czf", golden, ...left, "--owner=0", "--group=0", "-C", data, "."]);
  rmSync(root, { recursive: true, force: true });
}
process.exit();

function application(name: string, version: string, scripts: Readonly<Record<string, string>> = {}): string {
  const folder = join(root, name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    join(folder, "package.json"),
    JSON.stringify({ name: name.replace(/.*\//, ""), scripts: { start: "node server.js", ...scripts } }),
  );
  writeFileSync(join(folder, "server.js"), SERVER.replace("VERSION", JSON.stringify(version)));
  return folder;
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await sleep(20);
}

function control(): string | undefined {
  const path = join(data, "run.json");
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).control : undefined;
}

/** Returns the ledger of an application's latest deployment. */
function ledgerOf(app: string): string {
  const id = readdirSync(join(data, "deployments")).find((name) => name.startsWith(`${app}-`));
  const path = join(data, "deployments", id ?? "", "ledger.jsonl");
  return id !== undefined && existsSync(path) ? readFileSync(path, "utf8") : "";
}

async function post(path: string, body: object, expected = 200): Promise<void> {
  const response = await fetch(`${control()}${path}`, { method: "POST", body: JSON.stringify(body) });
  if (response.status !== expected) throw new Error(`${path}: ${response.status} ${await response.text()}`);
}

/** Makes the live version write a file in its first region. */
async function writeNote(app: string, text: string): Promise<void> {
  const { apps } = await (await fetch(`${control()}/status`)).json();
  const { live, regions } = apps.find((each: { app: string }) => each.app === app);
  const { address } = regions.find((each: { deployment: string }) => each.deployment === live);
  await fetch(`http://${address.host}:${address.port}/note/${encodeURIComponent(text)}`);
}
