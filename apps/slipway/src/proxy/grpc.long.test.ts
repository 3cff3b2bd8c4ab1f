/** Tests a grpc-go server and client with a real Slipway between them. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, runBuild, TemporaryDirectory } from "@holdfast/testkit";

import { fetchPage, startLive, TestData } from "../testing/slipway-process.ts";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
const SOURCE = fileURLToPath(new URL("../testing/grpc-app", import.meta.url));

it("a grpc-go service is deployed, called and replaced", async (t) => {
  using app = new TemporaryDirectory();
  const program = app.file("program");
  const built = runBuild("go", ["build", "-ldflags=-s", "-o", program, "."], {
    cwd: SOURCE,
    timeout: 1_200_000,
  });
  if (built.error?.code === "ENOENT") return t.skip("needs Go 1.27 or newer");
  assert.equal(built.status, 0, built.stderr);
  const configure = (more) => {
    const settings = { name: "shop-api", start: "./program", protocol: "h2c", ...more };
    writeFileSync(app.file("slipway.json"), JSON.stringify(settings));
  };
  configure({});
  await using data = new TestData();
  const { port } = await startLive(data, app.path, "--health-timeout", "10");
  const slipway = (...args) =>
    new Child({ command: process.execPath, args: [MAIN, "--data", data.directory, ...args] }).ended;
  const client = (task, authority = "shop-api.localhost") =>
    new Child({ command: program, args: [task, `127.0.0.1:${port}`, authority] });
  const outputOf = async (ended) => {
    const { code, stdout, stderr } = await ended;
    assert.equal(code, 0, stdout + stderr);
    return stdout.trim();
  };

  await t.test("all kinds of calls work without a health service", async () => {
    assert.deepEqual((await outputOf(client("kinds").ended)).split("\n"), [
      "unary 3000000 [a b] [5h0m0s]",
      "error NotFound kein Boot für dich",
      "deadline DeadlineExceeded",
      "duplex 15000000 EOF",
    ]);
    assert.match(
      await outputOf(client("once", "nobody.localhost").ended),
      /^Unimplemented Slipway: Nothing is/,
    );
    assert.equal((await fetchPage(port, "shop-api.localhost")).status, 415);
  });

  for (const keepsFiles of [false, true]) {
    await t.test(`no unary call fails at a switch ${keepsFiles ? "with" : "without"} files`, async () => {
      await using calling = client("switch");
      await calling.says(/calling/);
      configure({ keepsFiles, start: "HEALTH=SERVING ./program" });
      await outputOf(slipway("deploy", app.path));
      assert.match(await outputOf(calling.ended), /stream Unavailable Slipway: The server is being replaced/);
    });
  }

  await t.test("another application calls the service through its link", async () => {
    using other = new TemporaryDirectory();
    const release = `${program} once $SHOP_API_URL "" | grep "^OK "`;
    writeFileSync(other.file("slipway.json"), JSON.stringify({ name: "web", static: ".", release }));
    writeFileSync(other.file("index.html"), "ahoy");
    await outputOf(slipway("deploy", other.path));
  });

  await t.test("a version that reports NOT_SERVING does not go live", async () => {
    const before = await outputOf(client("once").ended);
    configure({ keepsFiles: false, start: "HEALTH=NOT_SERVING ./program" });
    const { code, stdout, stderr } = await slipway("deploy", app.path);
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, /health check.* returned 503/);
    assert.equal(await outputOf(client("once").ended), before);
  });
});
