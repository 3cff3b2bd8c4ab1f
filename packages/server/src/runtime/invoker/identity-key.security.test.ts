import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { loadIdentityKey, identityKeyPath } from "./identity-key.ts";
import { RequestSigner } from "./request-signer.ts";

const directory = new TemporaryDirectory().path;

test(
  "a key is created once, is readable only by its owner, and is reused afterwards",
  { skip: needsPosix("file modes") },
  () => {
    const path = identityKeyPath(directory);
    const first = new RequestSigner(loadIdentityKey(path), Date.now).publicKey;
    assert.equal(statSync(path).mode & 0o777, 0o600);
    assert.equal(new RequestSigner(loadIdentityKey(path), Date.now).publicKey, first);
    assert.match(first, /^publickeyv1_[A-Za-z0-9_-]{43}$/);
  },
);

test(
  "a key file that other users can access is rejected, and the error includes the command that fixes it",
  { skip: needsPosix("file modes") },
  () => {
    const path = join(directory, "open.pem");
    loadIdentityKey(path);
    for (const mode of [0o640, 0o604, 0o620, 0o666]) {
      chmodSync(path, mode);
      assert.throws(
        () => loadIdentityKey(path),
        (error) => {
          assert.ok(error instanceof HoldfastError);
          assert.equal(error.code, "config-invalid");
          assert.match(`${error.message} ${error.hint}`, /other users can access it .*chmod 600/);
          return true;
        },
      );
    }
  },
);

test("a file that contains another kind of key, or no key, is rejected without quoting its contents", () => {
  const rsa = generateKeyPairSync("ed448").privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  for (const [name, text] of [
    ["other.pem", rsa],
    ["text.pem", "my-secret-text"],
    ["empty.pem", ""],
  ] as const) {
    const path = join(directory, name);
    writeFileSync(path, text, { mode: 0o600 });
    assert.throws(
      () => loadIdentityKey(path),
      (error) => {
        assert.ok(error instanceof HoldfastError);
        assert.match(error.message, /does not contain an Ed25519 private key/);
        assert.doesNotMatch(`${error.message} ${error.hint}`, /my-secret-text/);
        return true;
      },
    );
    assert.equal(readFileSync(path, "utf8"), text, "left as it was");
  }
});
