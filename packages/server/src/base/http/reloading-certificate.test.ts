import assert from "node:assert/strict";
import { renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { makeCertificate, needsPosix, temporaryDirectory, type TestCertificate } from "@holdfast/testkit";

import { ReloadingCertificate } from "./reloading-certificate.ts";
import { readKeyPair } from "./tls-key-pair.ts";

const NAMES = ["localhost"];

function write(directory: string, { cert, key }: Pick<TestCertificate, "cert" | "key">): void {
  writeFileSync(join(directory, "tls.crt"), cert);
  writeFileSync(join(directory, "tls.key"), key);
}

async function open(t: TestContext, directory: string): Promise<ReloadingCertificate> {
  const files = { certFile: join(directory, "tls.crt"), keyFile: join(directory, "tls.key") };
  const certificate = await ReloadingCertificate.open(files);
  t.after(() => certificate[Symbol.dispose]());
  return certificate;
}

describe("a renewed certificate", () => {
  it("is used once its files are replaced, and the pair stays the same object until then", async (t) => {
    const directory = temporaryDirectory(t);
    const [first, second] = [makeCertificate({ names: NAMES }), makeCertificate({ names: NAMES })];
    write(directory, first);
    const certificate = await open(t, directory);
    const before = certificate.current;
    await certificate.reload();
    assert.equal(certificate.current, before);
    const other = join(directory, "other");
    for (const [name, text] of [
      ["tls.crt", second.cert],
      ["tls.key", second.key],
    ] as const) {
      writeFileSync(other, text);
      renameSync(other, join(directory, name));
    }
    await certificate.reload();
    assert.equal(certificate.current.cert, second.cert);
    assert.equal(certificate.current.key, second.key);
  });

  it(
    "is used when a symlink points to another directory, as in a Kubernetes volume",
    { skip: needsPosix("replacing a link atomically") },
    async (t) => {
      const directory = temporaryDirectory(t);
      const [first, second] = [makeCertificate({ names: NAMES }), makeCertificate({ names: NAMES })];
      const point = (pair: TestCertificate, name: string): void => {
        const version = temporaryDirectory(t);
        write(version, pair);
        symlinkSync(version, join(directory, name));
        renameSync(join(directory, name), join(directory, "..data"));
      };
      point(first, "..first");
      for (const name of ["tls.crt", "tls.key"]) symlinkSync(join("..data", name), join(directory, name));
      const certificate = await open(t, directory);
      point(second, "..second");
      await certificate.reload();
      assert.equal(certificate.current.cert, second.cert);
    },
  );

  it("is not used until its key is present, and only a persistent mismatch is a failure", async (t) => {
    const directory = temporaryDirectory(t);
    const [first, second] = [makeCertificate({ names: NAMES }), makeCertificate({ names: NAMES })];
    write(directory, first);
    const certificate = await open(t, directory);
    write(directory, { cert: second.cert, key: first.key });
    await certificate.reload();
    assert.equal(certificate.current.cert, first.cert);
    assert.equal(certificate.failure, undefined);
    await certificate.reload();
    assert.match(certificate.failure ?? "", /tls\.key does not match the first certificate in/);
    assert.equal(certificate.current.cert, first.cert);
    write(directory, second);
    await certificate.reload();
    assert.equal(certificate.failure, undefined);
    assert.equal(certificate.current.cert, second.cert);
  });

  it("stays in use when its files are deleted", async (t) => {
    const directory = temporaryDirectory(t);
    const first = makeCertificate({ names: NAMES });
    write(directory, first);
    const certificate = await open(t, directory);
    rmSync(join(directory, "tls.crt"));
    await certificate.reload();
    await certificate.reload();
    assert.match(certificate.failure ?? "", /tls\.crt cannot be read: no such file or directory$/);
    assert.equal(certificate.current.cert, first.cert);
  });
});

describe("a certificate and key pair", () => {
  const { cert, key, privateKey } = makeCertificate({ names: NAMES });
  const issued = makeCertificate({ names: NAMES, issuer: makeCertificate({ names: ["authority"] }) });
  const encrypted = privateKey.export({
    type: "pkcs8",
    format: "pem",
    cipher: "aes-256-cbc",
    passphrase: "secret",
  });

  it("can be in one file, with the chain after the certificate", async (t) => {
    const certFile = join(temporaryDirectory(t), "all.pem");
    writeFileSync(certFile, issued.key + issued.cert + cert);
    const pair = await readKeyPair({ certFile, keyFile: "" });
    assert.ok(pair.validFrom < Date.now() && pair.validUntil > Date.now());
  });

  for (const [what, pair, reason] of [
    ["an encrypted key", { cert, key: encrypted.toString() }, /tls\.key is encrypted.*openssl pkey/],
    ["the two exchanged", { cert: key, key: cert }, /tls\.crt does not contain a PEM certificate$/],
    ["no key", { cert, key: cert }, /tls\.key does not contain a PEM private key$/],
    ["the chain before the certificate", { cert: cert + issued.cert, key: issued.key }, /does not match/],
    [
      "a broken chain",
      { cert: cert + cert.slice(0, 200) + cert.slice(240), key },
      /tls\.crt cannot be used: /,
    ],
  ] as const) {
    it(`is rejected with the reason: ${what}`, async (t) => {
      const directory = temporaryDirectory(t);
      write(directory, pair);
      const files = { certFile: join(directory, "tls.crt"), keyFile: join(directory, "tls.key") };
      await assert.rejects(readKeyPair(files), reason);
    });
  }
});
