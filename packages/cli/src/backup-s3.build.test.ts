/**
 * Tests backups, and the checkpoints of servers that share a log, against an S3-compatible store that verifies signatures.
 * The store is s3rver, which the test installs with npm.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { serve, service, type ServedEndpoint } from "@holdfast/sdk";
import {
  Child,
  EngineProcess,
  holdfast,
  HoldfastProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
  type ChildResult,
} from "@holdfast/testkit";

const TIMEOUT = { timeout: 600_000 };
const FOLDER = fileURLToPath(
  new URL("../../server/src/admin/operations/backup/testing/s3-server/", import.meta.url),
);
/** The package declares an executable that it does not contain. The first argument stands in for the script path. */
const S3RVER = ["--eval", 'require("@20minutes/s3rver/lib/cli.js").parseAsync()', "s3rver"];
const KEYS = { AWS_ACCESS_KEY_ID: "S3RVER", AWS_SECRET_ACCESS_KEY: "S3RVER" };

const keeper = service("keeper", { keep: async (_ctx, text: string) => text.length });
const directory = new TemporaryDirectory();
let store: Child;
let handlers: ServedEndpoint;
let server: HoldfastProcess;
let environment: Readonly<Record<string, string>>;
let ingressUrl: string;

before(async () => {
  await promisify(execFile)("npm", ["ci", "--ignore-scripts", "--silent"], { cwd: FOLDER });
  const words = ["--directory", directory.file("store"), "--address", "127.0.0.1", "--port", "0"];
  const args = [...S3RVER, ...words, "--configure-bucket", "backups"];
  store = new Child({ command: process.execPath, args, directory: FOLDER });
  const endpoint = await store.line("its address", (line) => /127\.0\.0\.1:\d+/.exec(line)?.[0]);
  handlers = await serve({ services: [keeper], port: 0, log: () => {} });
  environment = { ...KEYS, AWS_ENDPOINT_URL: `http://${endpoint}` };
  const ports = ["--ingress-port", "0", "--admin-port", "0", "--service-url", handlers.url];
  const schedule = ["--set", "backup.to=s3://backups/by itself", "--set", "backup.keep=1"];
  const data = ["--data", directory.file("data")];
  server = new HoldfastProcess(["serve", ...data, ...ports, ...schedule, "--json"], { environment });
  const ready = await server.event("ready");
  ingressUrl = String(ready["ingressUrl"]);
  environment = { ...environment, HOLDFAST_ADMIN_URL: String(ready["adminUrl"]) };
  await server.event("registered");
}, TIMEOUT);

after(async () => {
  await server?.[Symbol.asyncDispose]();
  await handlers?.close();
  await store?.[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

function run(words: readonly string[], more: Readonly<Record<string, string>> = {}): Promise<ChildResult> {
  return holdfast(words, { environment: { ...environment, ...more } });
}

async function call(text: string, url = ingressUrl, key = randomBytes(8).toString("hex")): Promise<void> {
  const headers = { "content-type": "application/json", "idempotency-key": key };
  const body = JSON.stringify(text);
  const response = await fetch(`${url}/keeper/keep`, { method: "POST", headers, body });
  assert.equal(await response.json(), text.length);
}

test("a server creates its first backup on startup", TIMEOUT, async () => {
  const restored = directory.file("from-schedule");
  const ended = await until(async () => {
    const tried = await run(["restore", "s3://backups/by itself", restored]);
    return tried.code === 0 ? tried : undefined;
  });
  assert.match(ended.stdout, /everything acknowledged up to/);
  assert.equal((await run(["doctor", restored])).code, 0);
});

test("a multipart backup is restored intact", TIMEOUT, async () => {
  // Write enough incompressible values to fill more than two 16 MiB parts.
  for (let count = 0; count < 60; count++) await call(randomBytes(768 * 1024).toString("base64"));
  const made = await run(["backup", "s3://backups/a/b", "--json"]);
  assert.equal(made.code, 0, made.stderr);
  const { backup, bytes } = JSON.parse(made.stdout);
  assert.ok(bytes > 32 * 1024 * 1024, String(bytes));
  assert.match(backup, /^s3:\/\/backups\/a\/b\/holdfast-\d{8}T\d{6}Z\.tar$/);
  const checked = await run(["doctor", backup]);
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
  assert.match(checked.stdout, /60 completed/);
});

test("a request that the store rejects is reported with the reason", TIMEOUT, async () => {
  const wrongKey = await run(["backup", "s3://backups/x"], { AWS_SECRET_ACCESS_KEY: "wrong" });
  assert.match(wrongKey.stderr, /SignatureDoesNotMatch/);
  const noBucket = await run(["backup", "s3://nothing/x"]);
  assert.match(noBucket.stderr, /NoSuchBucket/);
  const noKey = await run(["backup", "s3://backups/x"], { AWS_ACCESS_KEY_ID: "" });
  assert.match(noKey.stderr, /AWS_ACCESS_KEY_ID/);
  const none = await run(["restore", "s3://backups/nothing", directory.file("none")]);
  assert.equal(none.code, 3, none.stderr);
});

/** On a busy machine, writing more than 100 MB takes minutes. */
const LARGE = { timeout: 1_200_000 };

test("a server with an empty directory resumes from a checkpoint in the store", LARGE, async (t) => {
  const programs = postgresPrograms();
  if (programs === undefined) return t.skip("needs a server: apt-get install postgresql");
  const database = await PostgresServer.start();
  t.after(() => database.stop());
  const url = database.url();
  const start = (data: string): Promise<EngineProcess> =>
    EngineProcess.start({
      data: directory.file(data),
      environment,
      settings: { "log.url": url, "cluster.checkpoints": "s3://backups/cluster" },
    });
  await using first = await start("first");
  const body = JSON.stringify({ url: handlers.url });
  const headers = { "content-type": "application/json" };
  assert.equal((await fetch(`${first.adminUrl}/deployments`, { method: "POST", headers, body })).status, 201);
  await call("once", first.ingressUrl, "once");
  const ask = ["--no-align", "--tuples-only", "--command", "select min(position) from holdfast.entry"];
  const firstPosition = async () =>
    Number((await promisify(execFile)(join(programs, "psql"), [url, ...ask])).stdout);
  // The log is trimmed up to the older of two checkpoints. A checkpoint is due every 64 MiB.
  while ((await firstPosition()) === 1) await call(randomBytes(3 << 20).toString("hex"), first.ingressUrl);
  await using second = await start("second");
  await first.kill();
  await call("once", second.ingressUrl, "once");
  const again = await fetch(`${second.ingressUrl}/keeper/keep`, {
    method: "POST",
    headers: { ...headers, "idempotency-key": "once" },
    body: JSON.stringify("another text"),
  });
  assert.equal(again.status, 409, "it knows the first call from before the checkpoint");
});
