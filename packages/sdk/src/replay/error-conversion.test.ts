/** Tests errors that are restored from the journal, against the real engine. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { registerErrorClass, service, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";

import { secondCopy } from "../testing/second-sdk-copy.ts";

const copy = await secondCopy();

/** Returns the error that a caller catches when its callee throws `error`. */
async function caught(error: Error): Promise<TerminalError> {
  let seen: unknown;
  const callee = service("callee", {
    fail: async () => {
      throw error;
    },
  });
  const caller = service("caller", {
    call: async (ctx) => {
      seen = await ctx.call(callee.fail).catch((reason: unknown) => reason);
      throw seen; // Rethrow the restored error, so that it is stored a second time.
    },
  });
  const outer = service("outer", {
    call: async (ctx) => {
      const again: unknown = await ctx.call(caller.call).catch((reason: unknown) => reason);
      assert.deepStrictEqual(again, seen);
    },
  });
  const engine = await createTestEngine({ services: [callee, caller, outer], log: () => {} });
  await engine.call(outer.call);
  await engine.close();
  assert.ok(seen instanceof TerminalError);
  assert.equal(seen.message, error.message);
  assert.equal(seen.name, error.name);
  return seen;
}

class StockError extends TerminalError {
  readonly item: string;
  readonly shelf: unknown;
  constructor(message: string, item: string) {
    super(message, { code: "stock" });
    this.item = item;
    this.shelf = { count: 0n, look: () => {} };
  }
}
class OutOfSocksError extends StockError {
  override readonly name = "OutOfSocks";
}

test("an error of a registered class is restored as that class, with its fields", async () => {
  registerErrorClass(StockError);
  const error = await caught(new StockError("no socks", "socks"));
  assert.ok(error instanceof StockError);
  assert.deepEqual([error.item, error.shelf, error.code], ["socks", undefined, "stock"]);
});

test("an error of an unregistered subclass is restored as its registered base class", async () => {
  const error = await caught(new OutOfSocksError("no socks", "red socks"));
  assert.ok(error instanceof StockError && !(error instanceof OutOfSocksError));
  assert.equal(error.item, "red socks");
  registerErrorClass(OutOfSocksError, "socks");
  assert.ok((await caught(new OutOfSocksError("no socks", "socks"))) instanceof OutOfSocksError);
});

test("a registered class is restored inside cause and data", async () => {
  registerErrorClass(StockError);
  const inner = new StockError("no socks", "socks");
  const error = await caught(new TerminalError("no order", { cause: inner, data: [inner] }));
  const [first] = error.data as unknown[];
  for (const revived of [error.cause, first]) {
    assert.ok(revived instanceof StockError);
    assert.equal(revived.item, "socks");
  }
});

test("a class that a library registered with its own copy of the SDK is restored", async () => {
  class CardError extends copy.TerminalError {}
  copy.registerErrorClass(CardError);
  const error = await caught(new CardError("declined", { code: 7, status: 402 }));
  assert.ok(error instanceof CardError);
  assert.deepEqual([error.code, error.status], [7, 402]);
});
