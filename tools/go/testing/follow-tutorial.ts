/** Follows docs/start/go.md in an empty directory, on free ports and with the pinned version of the MySQL driver. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, TemporaryDirectory, temporaryDirectory, until } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";

import { withModulePath } from "../../../packages/cli/src/init/go/module-path.ts";
import { ROOT } from "../../source-files.ts";

const page = readFileSync(join(ROOT, "docs/start/go.md"), "utf8");
const blocks = (language: string) =>
  Array.from(page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)\n\`\`\``, "gm")), ([, lines]) =>
    lines.split("\n"),
  );
const [[init, , goGet], build, [program, serve], first, second, [attach, list], third, failing, mysql] =
  blocks("sh");
const [, driverVersion] = /go-sql-driver\/mysql (v\S+)/.exec(
  readFileSync(join(ROOT, "sdks/go/integration/go.mod"), "utf8"),
);

/** `variables` must put `holdfast` on the PATH. */
export async function followGoTutorial(t, modulePath, variables) {
  using folder = new TemporaryDirectory();
  const [port, ingressPort, adminPort] = [await freePort(), await freePort(), await freePort()];
  const environment = {
    ...variables,
    PORT: String(port),
    HOLDFAST_INGRESS_PORT: String(ingressPort),
    HOLDFAST_ADMIN_PORT: String(adminPort),
    HOLDFAST_INGRESS_URL: `http://127.0.0.1:${ingressPort}`,
    HOLDFAST_ADMIN_URL: `http://127.0.0.1:${adminPort}`,
  };
  const start = (line: string, directory = folder.file("shop")) => {
    const args = ["-c", `exec env ${line.replace("localhost:9080", `localhost:${port}`)}`];
    return new Child({ command: "sh", args, directory, environment });
  };
  const run = async (line: string, directory?: string) => {
    const { code, stdout, stderr } = await start(line, directory).ended;
    assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
    return stdout;
  };
  const succeeds = async (url: string) => (await fetch(url).catch(() => undefined))?.ok === true;
  const startHandlers = async (line: string) => {
    const child = start(line);
    t.after(() => child.kill());
    await until(() => succeeds(`http://127.0.0.1:${port}/health`));
    return child;
  };
  const startServer = async () => {
    const child = start(serve);
    t.after(() => child.kill());
    await until(() => succeeds(`${environment.HOLDFAST_ADMIN_URL}/services/deploy`));
    return child;
  };
  /** Runs the commands, and suspends the program during the build, so that the build cannot end too early. */
  const suspendInBuild = async (handlers: Child, key: string, lines: readonly string[]) => {
    const response = await fetch(`${environment.HOLDFAST_INGRESS_URL}/restate/streams/build/${key}`);
    const suspend = async () => {
      let events = "";
      for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
        events += text;
        if (events.includes("layer 1")) return handlers.signal("SIGSTOP");
      }
      assert.fail(`The stream ended early: ${events}`);
    };
    await run(lines[0]);
    await Promise.all([run(lines[1]), suspend()]);
  };

  await run(init, folder.path);
  await run(`${goGet}@${driverVersion}`);
  for (const [, name, code] of page.matchAll(/as `(\w+\.go)`:\n\n```go\n([^]*?)^```/gm))
    writeFileSync(folder.file(`shop/${name}`), withModulePath(code, modulePath));
  for (const line of build) await run(line);

  let handlers = await startHandlers(program);
  let server = await startServer();
  await run(first[0]);
  await run(first[1]);
  assert.equal((await run(first[2])).match(/^v1\.tar: layer \d+$/gm).length, 10);

  await suspendInBuild(handlers, "shop-v2", second);
  await Promise.all([handlers.kill(), server.kill()]);
  handlers = await startHandlers(program);
  server = await startServer();
  assert.match(await run(attach), /"shop-v2 is live"/);
  assert.equal((await run(first[2].replaceAll("v1", "v2"))).match(/layer 1$/gm).length, 2);
  const deletions = async () => (await run(list)).match(/inv_\w+/g);
  const [oldDeletion, ...others] = await deletions();
  assert.deepEqual(others, []);

  await suspendInBuild(handlers, "shop-v3", third);
  await run(third[2]);
  handlers.signal("SIGCONT");
  await handlers.says(/deleted.* image=shop-v3/);

  await run(failing[0]);
  await run(failing[1]);
  const failure = await start(failing[2]).ended;
  assert.match(failure.stdout + failure.stderr, /shop-bad crashes in ap/);
  await handlers.says(/stopped.* image=shop-bad region=ap/);
  await handlers.says(/deleted.* image=shop-bad/);

  await using database = await MariadbServer.start(temporaryDirectory(t));
  await database.query("CREATE DATABASE shop");
  await database.query("CREATE USER user@'127.0.0.1' IDENTIFIED BY 'password'");
  await database.query("GRANT ALL ON shop.* TO user@'127.0.0.1'");
  await database.query(blocks("sql")[0][0].replace("TABLE ", "TABLE shop."));
  await handlers.stop();
  handlers = await startHandlers(mysql[0].replace("localhost:3306", `${database.host}:${database.port}`));
  await run(mysql[1]);
  await run(mysql[2]);
  const rows = async () => JSON.stringify(await database.query("SELECT image FROM shop.switches"));
  await until(async () => (await rows()) !== "[]");
  assert.equal(await rows(), '[{"image":"shop-v1"}]');
  const remaining = await deletions();
  assert.equal(remaining.length, 1);
  assert.notEqual(remaining[0], oldDeletion);
  await Promise.all([handlers.kill(), server.kill()]);
}
