/** Tests that no command starts a new installation at an address whose partitions have lost their main log. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { EngineProcess, holdfast, natsProgram, NatsServers, TemporaryDirectory } from "@holdfast/testkit";

import { LOG_BACKENDS } from "./testing/log-backends.ts";

for (const { name, skip, start: startBackend } of LOG_BACKENDS)
  test(`a missing main log in ${name} is reported, and is not created again`, { skip }, async () => {
    await using opened = new AsyncDisposableStack();
    const folder = opened.use(new TemporaryDirectory());
    const backend = await startBackend(opened);
    const run = async (directory: string, settings = {}) => {
      await opened.use(await EngineProcess.start({ data: folder.file(directory), settings })).stop();
    };
    const url = backend.url("shop");
    const rejects = (message: RegExp, count: number) =>
      assert.rejects(
        run(`empty-${count}`, { "log.url": url, "partitions.count": count }),
        ({ output }) => message.test(output) || assert.fail(output),
      );
    await run("first", { "log.url": url, "partitions.count": 2 });

    await backend.removeEntries("shop", "all");
    await backend.removeFiles("shop");
    for (const count of [1, 2]) await rejects(/main log at this address is missing/, count);

    await backend.drop("shop");
    await backend.drop("shop_p0");
    const before = await backend.objects();
    for (const count of [1, 3]) await rejects(/main log at this address is missing/, count);
    await run("local");
    const { stderr } = await holdfast(["log", "copy", folder.file("local"), url]);
    assert.match(stderr, /main log at this address is missing/);
    assert.deepEqual(await backend.objects(), before);

    // The partitions of one log do not affect a log with a similar name.
    await run("other", { "log.url": backend.url("sho") });
  });

test(
  "a NATS user that may access only the streams of its own log can create that log",
  { skip: natsProgram() === undefined && "needs nats-server" },
  async () => {
    const subjects = ["entries", "files"].flatMap((stream) =>
      ["STREAM.*", "STREAM.MSG.GET", "DIRECT.GET"].map((api) => `"$JS.API.${api}.own-${stream}"`),
    );
    const permissions = `{ publish: ["own.>", "$JS.API.INFO", ${subjects.join(", ")}] }`;
    await using opened = new AsyncDisposableStack();
    const folder = opened.use(new TemporaryDirectory());
    const settings = [
      `authorization { users: [{ user: me, password: secret, permissions: ${permissions} }] }`,
    ];
    const servers = opened.adopt(await NatsServers.start(1, { settings }), (each) => each.stop());
    const url = servers.url("own").replace("//", "//me:secret@");
    const server = opened.use(
      await EngineProcess.start({ data: folder.file("data"), settings: { "log.url": url } }),
    );
    assert.equal((await fetch(`${server.adminUrl}/health`)).status, 200);
  },
);
