/**
 * Follows docs/start/tutorial.md with the packed product in an empty directory. The commands run as printed, except that they
 * use free ports, the given tarball and a local alert receiver.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { delimiter, join } from "node:path";
import { json } from "node:stream/consumers";

import { Child, freePort, TemporaryDirectory, until } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";

const PAGE = readFileSync(join(ROOT, "docs/start/tutorial.md"), "utf8");

export async function followTutorial(t, tarball) {
  using home = new TemporaryDirectory();
  const alerts = [];
  const receiver = createServer((request, response) => {
    void json(request).then((alert) => {
      alerts.push(alert);
      response.end();
    });
  }).listen(0, "127.0.0.1");
  t.after(() => receiver.close());
  await once(receiver, "listening");

  const ports = { 8080: await freePort(), 9070: await freePort(), 9080: await freePort() };
  const blocks = Array.from(PAGE.matchAll(/^```(\w+)\n([^]*?)^```/gm), ([, language, text]) => ({
    language,
    text: text
      .replaceAll(/\b(8080|9070|9080)\b/g, (port) => ports[port])
      .replace(/\/path\/to\/\S+\.tgz/, tarball)
      .replace("https://hooks.example.com", `http://127.0.0.1:${receiver.address().port}`),
  }));
  const next = (language) => {
    const block = blocks.shift();
    assert.equal(block?.language, language, block?.text);
    return block.text;
  };
  const project = home.file("deployer");
  const environment = {
    // The tutorial must work with the machine's own Node, not with the one of this repository.
    PATH: process.env.PATH.split(delimiter)
      .filter((directory) => !directory.includes("node_modules"))
      .join(delimiter),
    NODE_TEST_CONTEXT: undefined,
    npm_config_local_prefix: undefined,
    HOLDFAST_INGRESS_PORT: String(ports[8080]),
    HOLDFAST_ADMIN_PORT: String(ports[9070]),
    HOLDFAST_INGRESS_URL: `http://localhost:${ports[8080]}`,
    HOLDFAST_ADMIN_URL: `http://localhost:${ports[9070]}`,
  };
  // Each block gets a new shell, so this restores what the reader's second terminal has loaded.
  let loaded = "";
  const start = (directory = project) => {
    const child = new Child({ command: "sh", args: ["-ec", loaded + next("sh")], directory, environment });
    t.after(() => child.kill());
    return child;
  };
  const run = async (directory = project) => {
    const { code, stdout, stderr } = await start(directory).ended;
    assert.equal(code, 0, stdout + stderr);
    // Compare whole lines, because a substring would also match output that has quotes or other text around it.
    if (blocks[0]?.language === "text") assert.ok(`\n${stdout}`.endsWith(`\n${next("text")}`), stdout);
    return stdout;
  };
  const write = () => {
    const text = next("ts");
    writeFileSync(join(project, /^\/\/ (\S+)/.exec(text)[1]), text);
  };
  const statusOf = (port, path) =>
    fetch(`http://localhost:${ports[port]}${path}`).then(
      ({ status }) => status,
      () => undefined,
    );
  const startServer = async () => {
    const server = start();
    await until(async () => (await statusOf(9070, "/readyz")) === 200, "the server is ready");
    return server;
  };
  const startDev = async () => {
    const dev = await startServer();
    await until(async () => (await statusOf(9070, "/services/deploy")) === 200, "the workflow is registered");
    return dev;
  };
  const kill = async (server) => {
    await server.kill();
    await until(async () => (await statusOf(9070, "/livez")) === undefined, "the server has stopped");
  };

  await run(home.path);
  write();
  const firstDev = await startDev();
  await run();
  await firstDev.says(/migrating/);
  assert.match(await run(), /migrate/);

  await kill(firstDev);
  const secondDev = await startDev();
  await run();
  await secondDev.says(/switching traffic to image-of-shop-42/);
  assert.doesNotMatch(secondDev.output, /building shop-42/);

  write();
  assert.match(await run(), /pass 2$/m);

  await kill(secondDev);
  await run();
  const firstServer = await startServer();
  write();
  await start().says(/The handlers are listening on http:/);
  loaded = ". ./production.env\n";
  await run();
  await run();
  assert.equal(await statusOf(8080, "/restate/workflow/deploy/shop-44/attach"), 401);

  assert.match(await run(), /^holdfast_invocations/m);
  await run();
  await kill(firstServer);
  await startServer();
  await run();
  assert.deepEqual(
    alerts.map(({ event }) => event),
    ["test"],
  );

  await run();
  assert.ok(readdirSync(join(project, "restored")).length > 0);
  assert.deepEqual(blocks, []);
}
