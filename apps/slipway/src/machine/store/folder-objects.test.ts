import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { FileSecrets } from "../file-secrets.ts";
import { FolderObjects } from "./folder-objects.ts";

const SHA_OF_HELLO = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";
const API = "http://127.0.0.1:7070";

/** `put` does what a client does with its address, and resolves with whether it was taken. */
function open() {
  const directory = new TemporaryDirectory();
  const secrets = FileSecrets.open(directory.file("secrets.key"));
  const store = new FolderObjects(directory.file("uploads"), secrets, Date.now);
  const put = async (address: string, content: string): Promise<boolean> => {
    const { pathname, searchParams } = new URL(address);
    const key = pathname.split("/").at(-1) ?? "";
    const pieces = new Blob([content]).stream();
    return store.accept(key, searchParams.get("pass") ?? "", pieces).then(
      () => true,
      () => false,
    );
  };
  return { store, put };
}

describe("objects in a folder", () => {
  const later = (): number => Date.now() + 60_000;

  it("has an object when it is complete, with its size and digest", async () => {
    const { store, put } = open();
    assert.equal(await store.find("u1"), undefined);
    assert.equal(await put(store.addressFor("u1", { expiresAt: later(), api: API }), "hello"), true);
    assert.deepEqual(await store.find("u1"), { bytes: 5, sha256: SHA_OF_HELLO });
    const file = new TemporaryDirectory().file("copy");
    await store.fetch("u1", file);
    assert.equal(readFileSync(file, "utf8"), "hello");
  });

  it("keeps the first of two objects with one key", async () => {
    const { store, put } = open();
    const address = store.addressFor("u1", { expiresAt: later(), api: API });
    await put(address, "hello");
    await put(address, "other");
    assert.equal((await store.find("u1"))?.sha256, SHA_OF_HELLO);
  });

  it("takes nothing at an address that is over, made up, or for another object", async () => {
    const { store, put } = open();
    const over = store.addressFor("u1", { expiresAt: Date.now() - 1, api: API });
    const other = store.addressFor("u2", { expiresAt: later(), api: API }).replace("u2", "u1");
    for (const address of [over, other, `${API}/v1/uploads/u1?pass=x`])
      assert.equal(await put(address, "hello"), false, address);
    assert.equal(await store.find("u1"), undefined);
  });

  it("deletes an object, also one that is not there", async () => {
    const { store, put } = open();
    await put(store.addressFor("u1", { expiresAt: later(), api: API }), "hello");
    await store.delete("u1");
    await store.delete("u1");
    assert.equal(await store.find("u1"), undefined);
  });
});
