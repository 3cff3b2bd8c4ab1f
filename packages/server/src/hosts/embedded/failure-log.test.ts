/** Tests that attempts failed by the engine go to the same log as attempts failed by the handler's code. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { LogEntry } from "@holdfast/protocol";
import { service, workflow, type ObjectContext } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";
import { createTestEngine } from "./test-engine.ts";

const mail = service("mail", { send: async () => "sent" });
const shop = service("shop", {
  call: async (ctx) => ctx.call(mail.send),
  send: async (ctx) => {
    // Not awaited, so the handler returns before the engine rejects the command.
    void ctx.send(mail.send);
  },
});
const MISSING =
  /^attempt 1 failed: Service "mail" is not registered\. Add it to the engine's `services`, which must include every/;

describe("a service that is not in `services`", () => {
  for (const how of ["call", "send"] as const) {
    it(`is named in the log of a test engine (${how}), and the invocation continues once it is registered`, async () => {
      const logged: LogEntry[] = [];
      const first = await createTestEngine({ services: [shop], log: (entry) => logged.push(entry) });
      const { invocationId } = await first.send(shop[how]);
      await first.settle();
      const [entry, ...others] = logged;
      assert.match(entry?.message ?? "", MISSING);
      assert.deepEqual(others, []);
      assert.deepEqual(
        [entry?.level, entry?.service, entry?.handler, entry?.invocationId],
        ["error", "shop", how, invocationId],
      );
      await using engine = await first.restart([shop, mail]);
      await engine.advance("1m");
      assert.equal(await engine.handle(invocationId).attach(), how === "call" ? "sent" : undefined);
    });
  }

  it("is named on the console if there is no other log", async (t) => {
    const { mock } = t.mock.method(console, "error", () => {});
    await using engine = await createTestEngine({ services: [shop] });
    const { invocationId } = await engine.send(shop.call);
    await engine.settle();
    const [line] = mock.calls.map((call) => String(call.arguments[0]));
    assert.ok(line?.startsWith(`[shop/call ${invocationId}] attempt 1 failed: Service "mail" is not`), line);
  });

  it("is named in the log of an embedded engine", async () => {
    using directory = new TemporaryDirectory();
    const logged: LogEntry[] = [];
    await using engine = await Holdfast.open({
      dir: directory.path,
      services: [shop],
      log: (entry) => logged.push(entry),
    });
    await engine.send(shop.call);
    await until(() => logged.length > 0);
    assert.match(logged[0]?.message ?? "", MISSING);
  });
});

it("each failure reason is logged once a minute, however many invocations it affects", async () => {
  const logged: LogEntry[] = [];
  await using engine = await createTestEngine({ services: [shop], log: (entry) => logged.push(entry) });
  for (let i = 0; i < 5; i++) await engine.send(shop.call);
  await engine.advance("59s");
  assert.equal(logged.length, 1);
  await engine.advance("10m");
  assert.ok(logged.length > 1 && logged.length <= 11, `${logged.length} lines`);
});

it("a log that throws does not affect the engine", async () => {
  const log = () => {
    throw new Error("no space left");
  };
  const first = await createTestEngine({ services: [shop], log });
  const { invocationId } = await first.send(shop.call);
  await first.settle();
  await using engine = await first.restart([shop, mail]);
  await engine.advance("1m");
  assert.equal(await engine.handle(invocationId).attach(), "sent");
});

it("a paused invocation is logged with the call that resumes it, including after a program restart", async () => {
  using directory = new TemporaryDirectory();
  const logged: string[] = [];
  const open = (total: unknown): Promise<Holdfast> => {
    const bill = workflow("bill", async (ctx) => ctx.run("total", () => total));
    return Holdfast.open({
      dir: directory.path,
      services: [bill],
      log: ({ message }) => logged.push(message),
    });
  };
  const run = (engine: Holdfast) =>
    engine.workflow(
      workflow("bill", async () => 0 as unknown),
      "May",
    );
  const first = await open(Symbol("no value"));
  const { invocationId } = await run(first).submit();
  await until(() => logged.length === 2, "it is logged");
  assert.match(logged[0] ?? "", /^attempt 1 failed: step "total": UnstorableValueError/);
  assert.equal(
    logged[1],
    `paused; to continue without repeating the step, call \`await engine.handle("${invocationId}").act("complete-step", { value })\``,
  );
  await first.close();

  await using mended = await open(42);
  await run(mended).resume();
  assert.equal(await run(mended).attach(), 42);
});

it("opening without a data directory throws an error that names the missing option", async () => {
  await assert.rejects(Holdfast.open({ services: [mail] } as never), /^TypeError: dir must be the path/);
});

it("a command that the engine rejects is logged before the pause", async () => {
  const logged: string[] = [];
  const plain = service("plain", {
    read: async (ctx) => (ctx as unknown as ObjectContext).state.get("count"),
  });
  await using engine = await createTestEngine({
    services: [plain],
    log: ({ message }) => logged.push(message),
  });
  await engine.send(plain.read);
  await engine.settle();
  assert.deepEqual(
    logged.map((message) => message.slice(0, 12)),
    ["attempt 1 fa", "paused; to r"],
  );
});
