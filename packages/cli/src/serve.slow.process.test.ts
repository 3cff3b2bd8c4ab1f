import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import {
  freePort,
  HoldfastProcess,
  needsLinux,
  needsPosix,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { commandsWith, served } from "./testing/command-harness.ts";

const FREE_PORTS = ["--ingress-port", "0", "--admin-port", "0"];

const { run, text } = commandsWith();

const isParked = Promise.withResolvers<void>();

const greeter = service("greeter", {
  greet: async (_ctx, name: string) => `Hello ${name}`,
  park: async (ctx) => {
    const awakeable = ctx.awakeable();
    isParked.resolve();
    await awakeable.promise;
  },
});

function serveIn(data: string, ...words: readonly string[]): HoldfastProcess {
  return new HoldfastProcess(["serve", "--data", data, ...FREE_PORTS, ...words]);
}

const WITH_SIGNALS = { skip: needsPosix("signals between processes") };

test(
  "serve prints its addresses, registers the given services and stops on request",
  WITH_SIGNALS,
  async () => {
    using directory = new TemporaryDirectory();
    await using handlers = await served([greeter]);
    await using server = serveIn(directory.path, "--service-url", handlers.url, "--json");
    const ready = await server.event("ready");
    assert.equal(ready["ready"], true);
    assert.equal(ready["pid"], server.pid);
    const registered = await server.event("registered");
    assert.deepEqual(registered["services"], ["greeter"]);
    assert.equal(registered["created"], true);
    const called = await run("call", "greeter/greet", '"Ada"', "--ingress-url", ready["ingressUrl"]);
    assert.deepEqual([called.code, called.stdout], [0, '"Hello Ada"\n']);
    server.signal("SIGTERM");
    const { code, stdout, stderr } = await server.ended;
    assert.equal(code, 0);
    assert.match(stdout, /\{"event":"stopped"\}\n$/);
    assert.equal(stderr, "");
  },
);

test("the banner shows the authentication and whether the data directory is new", async () => {
  using directory = new TemporaryDirectory();
  const banner = async (...words: string[]) => {
    await using server = serveIn(directory.path, ...words);
    return (await server.says(/^ +Authentication +(.+)\n +Data +(.+)\n/m)).slice(1);
  };
  assert.deepEqual(await banner(), [
    "ingress: none, admin API: none",
    `${directory.path} (new, empty data directory)`,
  ]);
  const settings = [
    `admin.token=${"a".repeat(32)}`,
    "ingress.auth=token",
    `ingress.tokens=shop=${"0".repeat(64)}`,
  ];
  assert.deepEqual(await banner(...settings.flatMap((setting) => ["--set", setting])), [
    "ingress: token, admin API: token",
    directory.path,
  ]);
});

test("services may start after the server", async () => {
  using directory = new TemporaryDirectory();
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  await using server = serveIn(directory.path, "--service-url", url, "--json");
  const waiting = await server.event("waiting");
  assert.equal(waiting["url"], url);
  assert.equal(waiting["error"], "deployment-unreachable");
  await using _handlers = await served([greeter], port);
  assert.deepEqual((await server.event("registered"))["services"], ["greeter"]);
});

test("a server keeps running when its output is no longer read", WITH_SIGNALS, async () => {
  using directory = new TemporaryDirectory();
  const words = ["serve", "--data", directory.path, ...FREE_PORTS];
  await using server = new HoldfastProcess(words, { closeOutput: true });
  // The owner is written when the directory is locked, and the addresses are announced after that.
  await until(() => existsSync(join(directory.path, "checkpoint.db")));
  await until(async () => (await run("doctor", directory.path)).code === 11);
  server.signal("SIGTERM");
  const { code, stderr } = await server.ended;
  assert.equal(code, 0);
  const kinds = stderr
    .trim()
    .split("\n")
    .map((line) => (JSON.parse(line) as { kind: string }).kind);
  assert.deepEqual(kinds, ["started", "stopping", "stopped"]);
});

test(
  "a server keeps running when its log output goes to a full disk",
  { skip: needsLinux("/dev/full") },
  async () => {
    using directory = new TemporaryDirectory();
    const wrapper = ["sh", "-c", 'exec "$@" 2> /dev/full', "sh"];
    await using server = new HoldfastProcess(["serve", "--data", directory.path, ...FREE_PORTS], { wrapper });
    const [, adminUrl = ""] = await server.says(/Admin +(\S+)/);
    assert.equal((await fetch(`${adminUrl}/readyz`)).status, 200);
    server.signal("SIGTERM");
    assert.equal((await server.ended).code, 0);
  },
);

test("the first line has the addresses; a warning and a rejected registration follow, and the server keeps running", async () => {
  using directory = new TemporaryDirectory();
  await using server = serveIn(
    directory.path,
    "--service-url",
    "ftp://127.0.0.1",
    "--set",
    "query.timeLimit=5000",
    "--json",
  );
  const { ready, adminUrl } = JSON.parse(await server.line("the first line", (line) => line));
  assert.equal(ready, true);
  assert.match((await server.event("warning"))["message"], /query\.timeLimit/);
  assert.equal((await server.event("refused"))["error"], "request-invalid");
  for (const option of [[], ["--ready"], ["--live"]])
    assert.equal((await run("health", ...option, "--admin-url", adminUrl)).code, 0);
  server.signal("SIGTERM");
  await server.ended;
  assert.equal((await run("health", "--live", "--admin-url", adminUrl)).code, 5);
});

test(
  "without --json the output is plain text, and a second signal exits immediately",
  WITH_SIGNALS,
  async () => {
    using directory = new TemporaryDirectory();
    await using handlers = await served([greeter]);
    await using server = serveIn(directory.path, "--service-url", handlers.url);
    // Each address is the only text after its label, for scripts that parse the output.
    const [, ingressUrl, adminUrl] = await server.says(/^ +Ingress +(.+)\n +Admin +(.+)\n/m);
    assert.equal((await fetch(`${adminUrl}/readyz`)).status, 200);
    await server.says(/Registered .*: greeter\n/);
    // A waiting call keeps the server from closing immediately.
    const parked = fetch(`${ingressUrl}/greeter/park`, { method: "POST" }).catch(() => undefined);
    await isParked.promise;
    server.signal("SIGINT");
    await server.says(/"kind":"stopping"/);
    server.signal("SIGINT");
    assert.equal((await server.ended).code, 130);
    await parked;
  },
);

test("an address in use results in exit code 10", async () => {
  using directory = new TemporaryDirectory();
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  const { port } = taken.address() as AddressInfo;
  const { code, stdout, stderr } = await serveIn(directory.path, "--admin-port", String(port)).ended;
  assert.deepEqual([code, stdout], [10, ""]);
  assert.match(
    stderr,
    new RegExp(`^Error: Another program is already listening on 127\\.0\\.0\\.1:${port}\\nHint: `),
  );
  assert.ok(!stderr.includes("    at "), stderr);
  taken.close();
});

test("a directory in use results in exit code 11, for a second server and for doctor", async () => {
  using directory = new TemporaryDirectory();
  await using server = serveIn(directory.path, "--json");
  await server.event("ready");
  const second = await serveIn(directory.path, "--json").ended;
  assert.equal(second.code, 11);
  const failure = JSON.parse(second.stderr);
  assert.equal(failure.error, "directory-locked");
  assert.equal(failure.details.pid, server.pid);
  assert.doesNotMatch(failure.message, /Stop that process/);
  assert.match(failure.hint, /^Stop that process/);
  const doctor = await run("doctor", directory.path);
  assert.equal(doctor.code, 11);
  assert.match(doctor.stdout, new RegExp(`In use by process ${server.pid}\\.`));
});

test("doctor verifies a directory, even after kill -9, and detects damage that serve also rejects", async () => {
  using directory = new TemporaryDirectory();
  using copies = new TemporaryDirectory();
  await using handlers = await served([greeter]);
  // Avoid a checkpoint before the kill, so that doctor has to read the log.
  await using server = serveIn(
    directory.path,
    "--service-url",
    handlers.url,
    "--json",
    "--set",
    "checkpoint.interval=1h",
  );
  const { ingressUrl } = await server.event("ready");
  await server.event("registered");
  for (let i = 0; i < 20; i++)
    await text("send", "greeter/greet", `"number ${i}"`, "--ingress-url", ingressUrl);
  await server.kill();
  const whole = await run("doctor", directory.path, "--json");
  assert.equal(whole.code, 0, whole.stdout + whole.stderr);
  const report = JSON.parse(whole.stdout);
  assert.equal(report.healthy, true);
  assert.equal(report.tables.invocations, 20);
  assert.match(await text("doctor", directory.path), /No data was lost/);

  const damaged = join(copies.path, "damaged");
  cpSync(directory.path, damaged, { recursive: true });
  damageLog(damaged);
  const found = await run("doctor", damaged);
  assert.equal(found.code, 12, found.stdout);
  assert.match(found.stdout, /1 problem:\n {2}1\. .+\n\nSuggested fix:/);
  const refused = await serveIn(damaged).ended;
  assert.equal(refused.code, 12);
  assert.match(refused.stderr, /^Error: The data directory is damaged: .+\nHint: +Nothing was changed\./);

  const nonsense = join(copies.path, "nonsense");
  cpSync(directory.path, nonsense, { recursive: true });
  writeFileSync(
    join(nonsense, "checkpoint.db"),
    "this is no database, but it is longer than a header of one ".repeat(40),
  );
  assert.equal((await run("doctor", nonsense)).code, 12);
  assert.equal((await serveIn(nonsense).ended).code, 12);

  assert.equal((await run("doctor", copies.path)).code, 3);
});

test("settings come from a file, the environment and arguments, and an error names its source", async () => {
  using directory = new TemporaryDirectory();
  const file = join(directory.path, "holdfast.json");
  writeFileSync(
    file,
    JSON.stringify({ retention: { journal: "7d" }, ingress: { port: 0 }, admin: { port: 1 } }),
  );
  const environment = {
    HOLDFAST_CONFIG: file,
    HOLDFAST_ADMIN_PORT: "1",
    HOLDFAST_DATA: join(directory.path, "data"),
  };
  await using server = new HoldfastProcess(["serve", "--admin-port", "0", "--json"], {
    environment,
  });
  const { adminUrl } = await server.event("ready");
  const changed = await run("config", "--changed", "--json", "--admin-url", adminUrl);
  const sources = Object.fromEntries(
    (JSON.parse(changed.stdout) as Array<{ key: string; source: string }>).map(({ key, source }) => [
      key,
      source,
    ]),
  );
  assert.deepEqual(sources, {
    data: "environment",
    "admin.port": "argument",
    "ingress.port": "file",
    "retention.journal": "file",
  });
  const mistaken = await commandsWith(() => ({ HOLDFAST_INGRES_PORT: "1" })).run(
    "serve",
    ...FREE_PORTS,
    "--data",
    directory.file("other"),
  );
  assert.equal(mistaken.code, 2);
  assert.match(mistaken.stderr, /HOLDFAST_INGRES_PORT.*\nHint: +Did you mean HOLDFAST_INGRESS_PORT\?/);
});

/** Corrupts bytes in the middle of the log. A crash can corrupt only the end. */
function damageLog(directory: string): void {
  const log = join(directory, "log");
  const [name = ""] = readdirSync(log)
    .filter((file) => file.endsWith(".segment"))
    .toSorted();
  const bytes = readFileSync(join(log, name));
  const middle = Math.floor(bytes.findLastIndex((byte) => byte !== 0) / 2);
  const written = [...bytes.keys()].slice(middle).filter((at) => bytes[at] !== 0);
  for (const at of written.slice(0, 16)) bytes[at] = 255 - (bytes[at] ?? 0);
  writeFileSync(join(log, name), bytes);
}
