import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";

import { freePort, TemporaryDirectory, until } from "@holdfast/testkit";

import { SlipwayDbStepRecorder } from "../database/step-recorder.ts";
import { SlipwayCli } from "./command-context.ts";
import { CommandHarness } from "./testing/command-harness.ts";
import { watchDeployment } from "./watch-deployment.ts";

const SOURCE = { digest: "sha256:source", files: 1, bytes: 1 };

describe("the command line", () => {
  it("reports invalid arguments and suggests corrections", async () => {
    await using harness = await CommandHarness.open();
    const cases = [
      [["deplyo"], /"deplyo" is not a command or a directory\. Did you mean "deploy"\?/],
      [["status", "--jsno"], /unknown option '--jsno'/],
      [["--edge-port", "http"], /--edge-port is "http", but must be an integer/],
      [["delete", "shop", "--after", "soon"], /--after must be a duration .* "soon"/],
      [["--applications", "image"], /--applications is "image", but must be "all" or "images"/],
      [["--applications", "images"], /does not allow deploying a directory/],
      [["rollback"], /Nothing has been deployed/],
      [["move-rows", "mysql://ada:hu@sh@db/x"], /'mysql:\/\/ada:…@db\/x' is invalid/],
      [["serve", "--databse=mysql://ada:hush@db/x"], /unknown option '--databse=mysql:\/\/ada:…@db\/x'/],
      [["rollback", "--version", "3"], /unknown option '--version'/],
      [["status", "--url", "ftp://x"], /--url must be a URL .* "ftp:/],
    ] as const;
    for (const [args, message] of cases) {
      const { code, errors } = await harness.run(...args);
      assert.match(errors, message);
      assert.equal(code, 2, errors);
    }
    const { code, output } = await harness.run("help", "deploy");
    assert.equal(code, 0);
    assert.match(output, /--detach/);
    assert.match((await harness.run("--version")).output, /^\d+\.\d+\.\d+\s*$/);
  });

  it("checks the build tools only if source code can be deployed", async () => {
    await using harness = await CommandHarness.open();
    const checksGo = async (...args) =>
      JSON.parse(
        (await harness.run("doctor", "--json", "--edge-port=0", "--control-port=0", ...args)).output,
      ).some(({ subject }) => subject === "Go");
    assert.deepEqual([await checksGo(), await checksGo("--applications", "images")], [true, false]);
  });

  it("reports an invalid settings directory when deploying an image", async () => {
    await using harness = await CommandHarness.open();
    const { code, errors } = await harness.run("deploy", import.meta.filename, "--image", "r.example/api");
    assert.match(errors, /is a file\. Specify the directory/);
    assert.equal(code, 1);
  });

  it("warns about a duplicate key in the settings for an image", async () => {
    await using harness = await CommandHarness.open();
    const folder = new TemporaryDirectory().path;
    writeFileSync(join(folder, "slipway.json"), '{ "port": 1, "port": 2 }');
    const { errors } = await harness.run(
      "deploy",
      folder,
      "--image",
      `127.0.0.1:${await freePort()}/api`,
      "--detach",
    );
    assert.match(errors, /Warning: slipway.json, line 1: the duplicate key "port"/);
  });

  it("reports that Slipway is not running", async () => {
    await using harness = await CommandHarness.open();
    const url = `http://127.0.0.1:${await freePort()}`;
    const { code, errors } = await harness.run("list", "--url", url);
    assert.equal(code, 4);
    assert.match(errors, new RegExp(`is not running at ${url}`));
    const { errors: forPrograms } = await harness.run("list", "--url", url, "--json");
    assert.equal(JSON.parse(forPrograms).code, "not_running");
  });

  it("reports that a request may be in flight when the connection is lost", async () => {
    await using harness = await CommandHarness.open();
    await using server = createServer((request) => request.socket.destroy()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { code, errors } = await harness.run("rollback", "--url", url);
    assert.equal(code, 4);
    assert.match(errors, /was lost.*accepted deployment.*continues.*slipway status --url/);
  });

  it("reports a missing token", async () => {
    await using harness = await CommandHarness.open({ host: "127.0.0.1" });
    for (const command of ["status", "list"])
      assert.match((await harness.run(command)).errors, /requires a token/);
  });

  it("finds Slipway at the port that it was started with", async () => {
    await using harness = await CommandHarness.open();
    await using other = await CommandHarness.open();
    const id = await other.api.world.deploy();
    const port = new URL(other.api.url).port;
    const { output } = await harness.run("list", "--control-port", port, "--json");
    assert.equal(JSON.parse(output)[0].id, id);
    const free = String(await freePort());
    assert.match(
      (await harness.run("list", "--control-port", free)).errors,
      new RegExp(`running at .*:${free}\\.`),
    );
    assert.equal((await harness.run("list", "--control-port", "http")).code, 2);
  });

  it("follows a deployment until it succeeds or fails", async () => {
    await using harness = await CommandHarness.open();
    const { world } = harness.api;
    const deploy = async (...args: readonly string[]) => {
      const before = (await world.views.deployments()).length;
      const running = harness.run("deploy", "shop", ...args);
      await until(async () => (await world.views.deployments()).length > before, "a deployment");
      const [deployment] = await world.views.deployments();
      return { running, id: deployment?.id ?? "" };
    };
    const first = await deploy();
    await world.deployments.sourceArrived(first.id, SOURCE);
    await world.advance("10s");
    const live = await first.running;
    assert.match(live.output, /^deploying .*\n\n● shop is live: http:\/\/shop\.localhost\n/);
    assert.equal(live.code, 0, live.errors);

    const second = await deploy("--json");
    await world.deployments.cancel(second.id, "ada");
    const cancelled = await second.running;
    assert.equal(cancelled.code, 3);
    assert.equal(JSON.parse(cancelled.output).status, "cancelled");

    const third = await deploy();
    await world.deployments.sourceFailed(third.id, {
      code: "source_not_found",
      message: "There is no folder.",
    });
    const failed = await third.running;
    assert.equal(failed.code, 1);
    assert.match(failed.output, /failed: There is no folder\.\n.*Check the path/);

    await world.deploy({ project: "shop" });
    const fourth = await deploy();
    await harness.run("rollback");
    await world.deployments.sourceArrived(fourth.id, SOURCE);
    await world.advance("10s");
    const held = await fourth.running;
    assert.match(held.output, /was built but is not live/);
    assert.equal(held.code, 3);
  });

  it("warns about files that a rollback to an image leaves behind", async () => {
    await using harness = await CommandHarness.open();
    const { world } = harness.api;
    const { builder, recorder, regions } = world.deps;
    const real = new SlipwayDbStepRecorder(world.deps);
    recorder.record = real.record.bind(real);
    const build = builder.build.bind(builder);
    builder.build = async (request, signal) => ({ ...(await build(request, signal)), image: "shop" });
    const image = await world.deploy({ project: "shop" });
    builder.build = build;
    const folder = await world.deploy({ project: "shop" });
    await world.advance("1h");
    regions[0].written.set(folder, ["orders.txt"]);
    const { code, output, errors } = await harness.run("rollback");
    assert.deepEqual([code, output.trim()], [0, `${image} is live, in place of ${folder}.`]);
    assert.match(
      errors,
      /Warning: \S+ has written files to its working directory that the image cannot access: orders\.txt/,
    );
    assert.doesNotMatch((await harness.run("promote", folder)).errors, /Warning/);
  });

  it("waits a limited time for Slipway to restart", async () => {
    await using harness = await CommandHarness.open();
    const started = await harness.api.client.deployment(await harness.api.world.begin());
    const context = new SlipwayCli(harness.caller(), { url: `http://127.0.0.1:${await freePort()}` });
    await assert.rejects(watchDeployment(context, started, 1), {
      name: "NotRunningError",
      message: `Slipway has stopped. ${started.id} will resume when Slipway restarts.`,
    });
  });

  it("explains that a renamed application is a new project, and suggests next steps", async () => {
    await using harness = await CommandHarness.open();
    const { world } = harness.api;
    const failure = { code: "source_invalid", message: "It has a link that leads out." } as const;
    const deploy = async (name: string, { succeeds = true, project = "" } = {}): Promise<string> => {
      writeFileSync(harness.folder.file("shop/slipway.json"), JSON.stringify({ name }));
      const flags = project === "" ? [] : ["--project", project];
      const { output } = await harness.run("deploy", "shop", "--detach", ...flags);
      const [{ id } = { id: "" }] = await world.views.deployments({ limit: 1 });
      await (succeeds
        ? world.deployments.sourceArrived(id, SOURCE)
        : world.deployments.sourceFailed(id, failure));
      await world.advance("10s");
      return output;
    };
    const renameHint = /previously deployed as shop\. .*\n.* slipway delete shop\n/;
    assert.doesNotMatch(await deploy("shop"), /previously deployed as/);
    assert.match(await deploy("store", { succeeds: false }), renameHint);
    assert.match(await deploy("store"), renameHint, "the hint repeats until the project has been live");
    assert.doesNotMatch(await deploy("store"), /previously deployed as/);
    assert.doesNotMatch(await deploy("store", { project: "another" }), /previously deployed as/);
  });

  it("rolls back while a replacement is stuck, and cancels a rollback that is stuck", async () => {
    await using harness = await CommandHarness.open();
    const { world } = harness.api;
    const [region] = world.deps.regions;
    const first = await world.deploy();
    const second = await world.deploy();
    region.withFiles.add(second);
    const third = await world.begin();
    region.slow.add(third);
    await world.advance("1s");
    const { code, output, errors } = await harness.run("rollback");
    assert.match(errors, new RegExp(`Waiting for ${third} to go live.* slipway cancel ${third}`));
    assert.match(output, new RegExp(`^${first} is live`));
    assert.equal(code, 0);

    region.slow.add(second);
    const stuck = harness.run("rollback", "--to", second);
    await until(() => region.running.includes(second), "the start of the rollback");
    assert.equal(
      (await harness.run("cancel", "shop")).output.trim(),
      `The rollback to ${second} was cancelled.\n  live          ${first}\n  will be live  no change\n  abandoned     rollback to ${second}`,
    );
    assert.equal((await stuck).code, 3);
    assert.equal((await world.production()).live, first);
  });

  it("switches, stops, deletes and restores", async () => {
    await using harness = await CommandHarness.open();
    const { world } = harness.api;
    const first = await world.deploy();
    const second = await world.deploy();
    await world.deploy({ environment: "next" });
    const steps = [
      [["stop", "--env", "next"], "shop (next) has stopped. To start it again: slipway wake shop --env next"],
      [["rollback"], `${first} is live, in place of ${second}.`],
      [["promote", second], `${second} is live, in place of ${first}.`],
      [["stop", "shop"], "shop has stopped."],
      [["wake"], `${second} is running.`],
      [["delete", "shop", "--yes"], "shop is offline and will be deleted in "],
      [["restore", "shop"], "shop was restored."],
    ] as const;
    for (const [args, text] of steps) {
      const { code, output, errors } = await harness.run(...args);
      assert.ok(output.startsWith(text), `${args.join(" ")}: ${output}${errors}`);
      assert.equal(code, 0);
    }
  });

  it("prints accurate messages for a project that has never been live", async () => {
    await using harness = await CommandHarness.open();
    await harness.run("env", "set", "A=1", "--project", "shop");
    assert.match((await harness.run("stop")).output, /^shop has no live deployment/);
    assert.match((await harness.run("redeploy")).errors, /^The environment has no deployments yet/);
  });

  it("sets variables from the command line, a pipe or a file, and never shows a secret", async () => {
    await using harness = await CommandHarness.open();
    await harness.api.world.deploy();
    assert.equal((await harness.run("env", "set", "GREETING=a=b", "--plain")).code, 0);
    assert.equal((await harness.runWith("s3cret\n", "env", "set", "TOKEN")).code, 0);
    assert.match((await harness.runWith("PORTS=2\n", "env", "import")).output, /^Set PORTS\./);
    const { output } = await harness.run("env", "list");
    assert.match(output, /GREETING +a=b/);
    assert.match(output, /TOKEN +\(secret\)/);
    assert.match((await harness.run("env", "unset", "TOKEN")).output, /^Removed TOKEN\./);
    assert.equal((await harness.run("env", "import", "no-such-file")).code, 2);
    const { states } = harness.api.world.deps.certificates;
    const domain = ["domain", "add", "www.shop.example"];
    assert.match(
      (await harness.run(...domain)).output,
      /Added www\.shop\.example\. A certificate has been requested\./,
    );
    states.set("www.shop.example", {
      problem: "No response.",
      hint: "Open port 80.",
      retryAt: Date.now() + 90_000,
    });
    const { output: failed } = await harness.run("domain", "list");
    assert.match(failed, /www\.shop\.example +no certificate\n\n.*: No response\. Open port 80\. .* in 1m/);
    const [{ domains }] = JSON.parse((await harness.run("status")).output).apps;
    assert.equal(domains[0].certificate.problem, "No response.");
    harness.isTerminal = true;
    assert.match((await harness.run("status")).output, /Certificates\nwww\.shop\.example: No response\./);
    harness.isTerminal = false;
    await harness.run(...domain);
    assert.match((await harness.run("domain", "list")).output, /www\.shop\.example +certificate pending\n/);
    assert.match((await harness.run("audit")).output, /domain add +shop/);
    assert.match((await harness.run("tokens", "create", "ci")).output, /^slipway_\S+\n$/);
    assert.match((await harness.run("tokens", "list")).output, /ci +deploy +never +\(all\)/);
    await harness.run("tokens", "create", "team", "--project", "shop", "--project", "blog");
    assert.match((await harness.run("tokens", "list")).output, /team +deploy +never +blog, shop/);
  });

  it("imports a file in Windows encodings, and reports guessed encodings and skipped variables", async () => {
    await using harness = await CommandHarness.open();
    const file = "PORT=3000\r\nTOWN=Köln\r\n";
    for (const [project, bytes] of [
      ["powershell", Buffer.from(`\uFEFF${file}`, "utf16le")],
      ["notepad", Buffer.from(file, "latin1")],
    ] as const) {
      writeFileSync(harness.folder.file(".env"), bytes);
      const { output, errors } = await harness.run("env", "import", ".env", "--plain", "--project", project);
      assert.match(output, /^Set TOWN\..* is new.*Skipped.*: PORT\./);
      assert.equal(/Line 2 .*Windows-1252/.test(errors), project === "notepad");
      assert.match((await harness.run("env", "list", "--project", project)).output, /TOWN +Köln/);
    }
  });

  it("keeps the final newline of a piped key, and never prints a misplaced key", async () => {
    await using harness = await CommandHarness.open();
    const key = "-----BEGIN KEY-----\nhush\nhush==\n-----END KEY-----\n";
    await harness.runWith(key, "env", "set", "KEY", "--plain", "--project", "shop", "--previews");
    await harness.runWith("one\r\n", "env", "set", "LINE", "--plain", "--previews");
    const listed = await harness.api.client.variables({ project: "shop", environment: "*" });
    assert.deepEqual(
      listed.map(({ value }) => value),
      [key, "one"],
    );
    for (const args of [["set", "KEY", key], ["set", `KEY ${key}`], ["import"]]) {
      const { code, errors } = await harness.runWith(key, "env", ...args);
      assert.notEqual(code, 0);
      assert.doesNotMatch(errors, /hush/);
    }
  });

  it("asks for confirmation before deleting, and deletes nothing without a terminal", async () => {
    await using harness = await CommandHarness.open();
    await harness.api.world.deploy();
    const { code, errors } = await harness.run("delete", "shop");
    assert.equal(code, 2);
    assert.match(errors, /will be deleted with all its files on .* 20\d\d at [\d:]+\.\n.*To restore it/);
    assert.equal((await harness.api.client.projects())[0]?.deletion, undefined);
  });

  it("prints tables in a terminal, and backward-compatible JSON when piped", async () => {
    await using harness = await CommandHarness.open();
    const id = await harness.api.world.deploy();
    assert.equal(JSON.parse((await harness.run("status")).output).apps[0].live, id);
    harness.isTerminal = true;
    assert.match(
      (await harness.run("status")).output,
      new RegExp(`shop +production +live +${id} +http://shop`),
    );
    assert.match((await harness.run("list")).output, new RegExp(`${id} +production +live`));
    const [region] = harness.api.world.deps.regions;
    region.crashing.add(id);
    assert.match((await harness.run("status")).output, /shop +production +keeps crashing/);
    assert.match((await harness.run("list")).output, /production +live, but keeps crashing/);
    region.crashing.clear();
    assert.match((await harness.run("status", id)).output, new RegExp(`redeploy +slipway redeploy ${id}`));
  });
});
