import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { KeyFileSecretCipher } from "./secret-encryption.ts";

const KEY = Buffer.alloc(32, 1);
const OTHER_KEY = Buffer.alloc(32, 2);

describe("a supplied encryption key", () => {
  it("is not stored, and is required from then on", () => {
    using directory = new TemporaryDirectory();
    const path = directory.file("secrets.key");
    const first = KeyFileSecretCipher.open(path, KEY);
    for (const stored of [KEY, KEY.toString("hex")]) assert.ok(!readFileSync(path).includes(stored));
    assert.throws(() => KeyFileSecretCipher.open(path), { code: "secrets_key_unusable" });
    assert.throws(() => KeyFileSecretCipher.open(path, OTHER_KEY), { code: "secrets_key_unusable" });
    const second = KeyFileSecretCipher.open(path, KEY);
    assert.equal(second.open(first.seal("value", "test"), "test"), "value");
    assert.equal(second.derive("kubernetes"), first.derive("kubernetes"));
  });

  it("replaces a generated key only if it is the same, and keeps the installation's identity", () => {
    using directory = new TemporaryDirectory();
    const path = directory.file("secrets.key");
    const before = KeyFileSecretCipher.open(path);
    const key = readFileSync(path);
    assert.throws(() => KeyFileSecretCipher.open(path, OTHER_KEY), { code: "secrets_key_unusable" });
    assert.deepEqual(readFileSync(path), key);
    for (const after of [KeyFileSecretCipher.open(path, key), KeyFileSecretCipher.open(path, key)]) {
      assert.equal(after.open(before.seal("value", "test"), "test"), "value");
      assert.equal(after.derive("kubernetes"), before.derive("kubernetes"));
    }
    assert.ok(!readFileSync(path).includes(key));
  });

  it("does not make an empty data directory the owner of another one's objects", () => {
    using directory = new TemporaryDirectory();
    const [one, other] = ["one", "other"].map((name) => KeyFileSecretCipher.open(directory.file(name), KEY));
    assert.notEqual(one.derive("kubernetes"), other.derive("kubernetes"));
  });
});
