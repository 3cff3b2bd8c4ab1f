import assert from "node:assert/strict";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { KeyFileSecretCipher } from "../secrets/secret-encryption.ts";
import { FolderObjectStore } from "./folder-upload-store.ts";
import { addressOf, fetched, testObjects } from "./objects.contract.ts";

function open() {
  const directory = new TemporaryDirectory();
  const secrets = KeyFileSecretCipher.open(directory.file("secrets.key"));
  const store = new FolderObjectStore(directory.file("uploads"), secrets, Date.now);
  const put = async (address: string, content: string): Promise<boolean> => {
    const { pathname, searchParams } = new URL(address);
    const key = pathname.split("/").at(-1) ?? "";
    const chunks = new Blob([content]).stream();
    return store.accept(key, searchParams.get("pass") ?? "", chunks).then(
      () => true,
      () => false,
    );
  };
  return { store, put };
}

testObjects("objects in a folder", open);

it("a folder keeps the first of two objects with the same key", async () => {
  const { store, put } = open();
  const address = await addressOf(store, "u1");
  await put(address, "hello");
  await put(address, "other");
  assert.equal(await fetched(store, "u1"), "hello");
});
