/** Tests the disk reserve on small, real file systems. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { serve, service } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { SmallFileSystem } from "./process/small-file-system.ts";

const MIB = 1024 * 1024;
const LINES = 60;
const PATIENT = { msMax: 60_000, pauseMs: 100 };
const skip =
  process.platform === "linux" && process.getuid?.() === 0 ? false : "mounting a file system requires root";

test(
  "deleting streams frees a full disk, also after a crash, and the stalled work completes",
  { skip },
  async () => {
    let executions = 0;
    const builds = service("builds", {
      run: async (ctx, name: string) => {
        for (let part = 0; part < 4; part++) {
          await ctx.run(`part ${part}`, (step) => {
            executions += 1;
            const log = step.stream(name, { retention: "30d" });
            for (let line = 0; line < LINES; line++) log.write(randomBytes(3_000).toString("base64"));
          });
        }
      },
    });
    using directory = new TemporaryDirectory();
    using disk = new SmallFileSystem(directory.make("disk"), 64 * MIB);
    const handlers = await serve({ services: [builds], port: 0, host: "127.0.0.1" });
    const options = { data: `${disk.path}/data` };
    let server = await EngineProcess.start(options);
    const clientOf = () => connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    const isFull = async () => (await clientOf().admin.health()).status === "degraded";
    try {
      await clientOf().admin.deployments.register({ url: handlers.url });
      // These builds write more than the disk holds.
      const names = Array.from({ length: 100 }, (_, index) => `build/${index}`);
      await clientOf().admin.limitRules.set({ handler: "builds/run", concurrency: 4 });
      await Promise.all(names.map((name) => clientOf().send(builds.run, name, { delay: "1s" })));
      let seen = { executions: -1, polls: 0 };
      await until(
        async () => {
          seen = {
            executions,
            polls: seen.executions === executions && (await isFull()) ? seen.polls + 1 : 0,
          };
          return seen.polls === 30;
        },
        "the builds to stall",
        PATIENT,
      );
      await assert.rejects(clientOf().send(builds.run, "rejected"), { code: "disk-full" });
      await server.kill();
      server = await EngineProcess.start(options);
      const { admin } = clientOf();
      const completed = async () =>
        (await admin.invocations.count("status", { status: ["completed"] })).total;
      assert.ok((await completed()) < names.length);
      await until(
        async () => {
          await admin.streams.delete(await Array.fromAsync(admin.streams.each()));
          return (await completed()) === names.length && !(await isFull());
        },
        "the builds to complete",
        PATIENT,
      );
      await clientOf().call(builds.run, "accepted");
    } finally {
      await server.kill();
      await handlers.close();
    }
  },
);

/** Makes calls that leave no data behind. Rejects if the server rejects one of them. */
async function callOn(disk: SmallFileSystem, calls: number): Promise<void> {
  const lengths = service("lengths", { of: (_ctx, text: string) => Promise.resolve(text.length) });
  const handlers = await serve({ services: [lengths], port: 0, host: "127.0.0.1" });
  const server = await EngineProcess.start({
    data: `${disk.path}/data`,
    settings: { "retention.journal": 0 },
  });
  try {
    await connect({ url: server.ingressUrl, adminUrl: server.adminUrl }).admin.deployments.register({
      url: handlers.url,
    });
    const body = JSON.stringify(randomBytes(48_000).toString("base64"));
    // The client is not used, because its retries would hide a rejection.
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    for (let call = 0; call < calls; call++) {
      const response = await fetch(`${server.ingressUrl}/lengths/of`, request);
      assert.equal(response.status, 200, `call ${call}: ${await response.text()}`);
    }
  } finally {
    await server.kill();
    await handlers.close();
  }
}

test("a small server works on a disk that other programs have nearly filled", { skip }, async () => {
  using directory = new TemporaryDirectory();
  using disk = new SmallFileSystem(directory.make("disk"), 128 * MIB);
  writeFileSync(`${disk.path}/other`, new Uint8Array(116 * MIB));
  await callOn(disk, 10);
});

test("a log that outgrows a small disk causes no rejections", { skip }, async () => {
  using directory = new TemporaryDirectory();
  using disk = new SmallFileSystem(directory.make("disk"), 64 * MIB);
  await callOn(disk, 1_500);
});
