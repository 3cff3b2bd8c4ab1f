/** Runs the commands of docs/guides/restate-go-sdk.md in an empty directory, on free ports and with a pinned SDK. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, freePort, TemporaryDirectory, until } from "@holdfast/testkit";

const fileAt = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const page = readFileSync(fileAt("../../docs/guides/restate-go-sdk.md"), "utf8");
const [five, approval, later, [restart]] = [...page.matchAll(/^```sh\n([^]*?)\n```/gm)].map(([, lines]) =>
  lines.split("\n"),
);
const skip = spawnSync("go", ["version"]).status !== 0 && "needs Go 1.27 or newer";

it(
  "docs/guides/restate-go-sdk.md leads from an empty directory to a workflow that survives kills",
  { skip },
  async () => {
    using folder = new TemporaryDirectory();
    using programs = new TemporaryDirectory();
    const launcher = `#!/bin/sh\nexec "${process.execPath}" "${fileAt("../../packages/cli/src/main.ts")}" "$@"\n`;
    writeFileSync(programs.file("holdfast"), launcher, { mode: 0o755 });
    const ports = { 8080: await freePort(), 9070: await freePort(), 9080: await freePort() };
    const environment = {
      PATH: programs.path + delimiter + process.env.PATH,
      ADDRESS: `localhost:${ports[9080]}`,
      HOLDFAST_INGRESS_PORT: String(ports[8080]),
      HOLDFAST_ADMIN_PORT: String(ports[9070]),
      HOLDFAST_ADMIN_URL: `http://localhost:${ports[9070]}`,
    };
    const start = (line: string, more = {}) => {
      const args = ["-c", `exec ${line.replaceAll(/\b(8080|9080)\b/g, (port) => ports[port])}`];
      return new Child({
        command: "sh",
        args,
        directory: folder.path,
        environment: { ...environment, ...more },
      });
    };
    const run = async (line: string) => {
      const { code, stdout, stderr } = await start(line).ended;
      assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
      return stdout;
    };
    const actions = ({ output }: Child, rev: number) =>
      [...output.matchAll(new RegExp(`:\\d\\d ([a-z ]+) shop@${rev}$`, "gm"))].map(([, action]) => action);
    const ofRevision = (line: string, rev: number) =>
      line.replace("shop-1", `shop-${rev}`).replace('"1"', `"${rev}"`);

    const [init, tidy, goRun, serve, send, ...more] = five;
    assert.deepEqual(more, []);
    copyFileSync(fileAt("../go/main.go"), folder.file("main.go"));
    await run(init);
    for (const name of ["go.mod", "go.sum"]) copyFileSync(fileAt(`../go/${name}`), folder.file(name));
    await run(tidy);
    await run("go build"); // The first build takes longer than the timeout for a program without output.
    await using first = start(goRun);
    await using firstServer = start(serve);
    await until(async () => (await start("holdfast services describe Deploy").ended).code === 0);
    assert.match(await run(send), /Accepted/);
    await until(async () => /approval/.test(await run("holdfast invocations describe Deploy/shop-1")));
    assert.deepEqual(actions(first, 1), ["build", "migrate"]);
    const [IDENTITY_KEY] = /publickeyv1_\w+(?= for Restate's SDKs)/.exec(
      await run("holdfast version --server"),
    );

    firstServer.signal("SIGKILL");
    await firstServer.exited;
    await first[Symbol.asyncDispose]();
    await using second = start(goRun, { IDENTITY_KEY });
    await second.says(/started listening/);
    await using _ = start(serve);
    await until(async () => (await start("holdfast health").ended).code === 0);
    const [approve, attach] = approval;
    await run(approve);
    assert.equal(await run(attach), '"shop@1 goes live"');
    await second.says(/switch shop@1/);
    assert.match(actions(second, 1).join(), /^(start fra,start iad|start iad,start fra),switch$/);
    assert.equal(
      await run("curl --http2-prior-knowledge -o /dev/null -w %{http_code} localhost:9080/discover"),
      "401",
    );

    // Resolve the promise before the workflow starts.
    await run(ofRevision(approve, 2).replace("true", "false"));
    await run(ofRevision(send, 2));
    assert.match(await run(ofRevision(attach, 2)), /not approved/);
    await second.says(/roll back database shop@2/);
    assert.deepEqual(actions(second, 2), ["build", "migrate", "roll back database"]);

    const [list, reschedule, cancel] = later;
    const replace = async (rev: number) => {
      for (const line of [send, approve]) await run(ofRevision(line, rev));
      await until(async () => /inv_/.test(await run(list)));
    };
    await replace(3);
    await run(reschedule);
    await run(cancel);
    await until(async () => !/inv_/.test(await run(list)));
    await replace(4);
    await run(reschedule.replace("7d", "0s"));
    await second.says(/destroy shop@3/);
    assert.doesNotMatch(second.output, /destroy shop@1/);

    assert.match(await run(ofRevision(restart, 2)), /1 of 1 restarted/);

    for (const name of ["main_test.go", "failures_test.go"])
      copyFileSync(fileAt(`../go/${name}`), folder.file(name));
    assert.match(await run("go test -v -timeout 8m"), /^ok/m);
  },
);
