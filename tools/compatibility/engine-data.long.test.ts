/** Runs the server and the SDK of each release until work is in flight, and completes that work on the current server. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { type EngineProcess, holdfast, TemporaryDirectory, until } from "@holdfast/testkit";

import { LOG_BACKENDS, type LogBackend } from "../../packages/cli/src/testing/log-backends.ts";
import { ROOT } from "../source-files.ts";
import { installRelease, lacksRelease, RELEASES } from "./testing/releases.ts";
import {
  programOf,
  request,
  type ShopHandlers,
  startHandlers,
  startServer,
  untilReady,
} from "./testing/shop.ts";

for (const { name, commit, features } of RELEASES) {
  describe(`release ${name}`, { skip: lacksRelease(commit) }, () => {
    it("a data directory continues after a kill", async () => {
      const checkout = await installRelease(commit);
      using data = new TemporaryDirectory();
      await using handlers = await startHandlers(checkout);
      await using old = await startServer(checkout, { data: data.path });
      await startWork(old, handlers);
      await old.kill();

      await using server = await startServer(ROOT, { data: data.path });
      await completeWork(server, handlers);
    });

    if (features.includes("backups"))
      it("a backup of a running server continues after a restore", async () => {
        const checkout = await installRelease(commit);
        using work = new TemporaryDirectory();
        const [backup, restored] = [work.file("backup.tar"), work.file("restored")];
        await using handlers = await startHandlers(checkout);
        await using old = await startServer(checkout, { data: work.file("old") });
        await startWork(old, handlers);
        const created = await holdfast(["backup", backup, "--admin-url", old.adminUrl], {
          program: programOf(checkout),
        });
        assert.equal(created.code, 0, created.stderr);
        await old.kill();

        const result = await holdfast(["restore", backup, restored]);
        assert.equal(result.code, 0, result.stderr);
        await using server = await startServer(ROOT, { data: restored });
        await completeWork(server, handlers);
      });

    for (const backend of LOG_BACKENDS.filter((each) => features.includes(each.name)))
      for (const source of ["entries", "checkpoint"])
        it(
          `an empty server continues from the ${source} of a shared log in ${backend.name}`,
          { skip: backend.skip },
          async () => {
            const checkout = await installRelease(commit);
            await using resources = new AsyncDisposableStack();
            const work = resources.use(new TemporaryDirectory());
            const log = await backend.start(resources);
            const settings = { "log.url": log.url("shop"), "checkpoint.interval": "1s" };
            await using handlers = await startHandlers(checkout);
            await using old = await startServer(checkout, { data: work.file("old"), settings });
            await untilReady(old);
            await startWork(old, handlers);
            if (source === "checkpoint") await fillUntilTrimmed(old, log);
            await old.kill();

            await using server = await startServer(ROOT, { data: work.file("new"), settings });
            await completeWork(server, handlers);
          },
        );
  });
}

/**
 * After a trim, a new server cannot do without the release's shared checkpoint. Releases 0.2 to 0.4 have no setting for these
 * checkpoints. They write one for each 64 MiB of entries, and trim after the second.
 */
async function fillUntilTrimmed(server: EngineProcess, log: LogBackend): Promise<void> {
  const input = "x".repeat(2 ** 20);
  await until(
    async () => {
      for (let count = 0; count < 8; count++) await request(server, "/mail/discard", input);
      return (await log.firstPosition("shop")) > 1;
    },
    () => `a trim\n${server.output}`,
    { msMax: 600_000 },
  );
}

/** Leaves a completed call, object state, a delayed call, and a workflow that waits for a promise. */
async function startWork(server: EngineProcess, handlers: ShopHandlers): Promise<void> {
  await server.register(handlers.url);
  assert.equal(await request(server, "/ledger/ada/add", "first", "first"), 0);
  await request(server, "/mail/deliver/send?delay=3650d", "delayed", "delayed");
  await request(server, "/order/open/run/send", "ada");
  // The handler reaches the promise only after its first step has been recorded.
  await until(
    async () => (await (await fetch(`${server.adminUrl}/invocations?service=order`)).text()).includes("paid"),
    "the workflow waits for its promise",
    { pauseMs: 100 },
  );
}

async function completeWork(server: EngineProcess, handlers: ShopHandlers): Promise<void> {
  await untilReady(server);
  assert.equal(await request(server, "/ledger/ada/add", "first", "first"), 0);
  await request(server, "/restate/promises/order/open/paid/resolve", "card");
  assert.deepEqual(await request(server, "/restate/workflow/order/open/attach"), [
    "reserve open",
    "card",
    "ship open",
  ]);
  const args = [
    "invocations",
    "reschedule",
    "mail",
    "--status",
    "scheduled",
    "--yes",
    "--admin-url",
    server.adminUrl,
  ];
  const rescheduled = await holdfast(args);
  assert.equal(rescheduled.code, 0, rescheduled.stderr);
  assert.equal(await request(server, "/mail/deliver", "delayed", "delayed"), "deliver delayed");
  assert.deepEqual(await request(server, "/ledger/ada/read"), ["first", "open"]);

  await handlers.stop();
  assert.deepEqual(
    handlers.executions().map(({ effect }) => effect),
    ["book first", "reserve open", "book open", "ship open", "deliver delayed"],
  );
}
