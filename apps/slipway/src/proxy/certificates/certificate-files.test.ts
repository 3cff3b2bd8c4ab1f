import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { makeCertificate, TemporaryDirectory } from "@holdfast/testkit";

import { readCertificates } from "./certificate-files.ts";

const DAY_MS = 86_400_000;

it("certificates are matched with their keys regardless of file names", () => {
  using folder = new TemporaryDirectory();
  const authority = makeCertificate({ names: ["Test Authority"] });
  const shop = makeCertificate({ names: ["shop.example", "*.shop.example"], issuer: authority });
  const blog = makeCertificate({ names: ["Blog.example"], issuer: authority });
  // Use certbot's layout.
  const live = join(folder.path, "shop.example");
  mkdirSync(live);
  writeFileSync(join(live, "cert.pem"), shop.cert);
  writeFileSync(join(live, "fullchain.pem"), shop.cert + authority.cert);
  writeFileSync(join(live, "privkey.pem"), shop.key);
  writeFileSync(join(folder.path, "blog.pem"), `\uFEFF${blog.key}\r\n${blog.cert}`);
  writeFileSync(join(folder.path, "README"), "These are certificates.");

  const { certificates, problems } = readCertificates(folder.path, Date.now());
  assert.deepEqual(problems, []);
  const found = new Map(certificates.map(({ host, certificate }) => [host, certificate]));
  assert.deepEqual([...found.keys()].toSorted(), ["*.shop.example", "blog.example", "shop.example"]);
  assert.equal(found.get("shop.example")?.split("BEGIN").length, 3, "with its chain");
});

it("unusable files are skipped and reported with the reason", () => {
  using folder = new TemporaryDirectory();
  const shop = makeCertificate({ names: ["shop.example"] });
  const other = makeCertificate({ names: ["other.example"] });
  const old = makeCertificate({ names: ["old.example"], validUntil: new Date(Date.now() - DAY_MS) });
  writeFileSync(join(folder.path, "shop.crt"), shop.cert);
  writeFileSync(join(folder.path, "shop.key"), other.key);
  writeFileSync(join(folder.path, "old.pem"), old.cert + old.key);
  writeFileSync(join(folder.path, "torn.pem"), shop.cert.replace(/.{40}\n/, "\n"));
  const { certificates, problems } = readCertificates(folder.path, Date.now());
  assert.deepEqual(certificates, []);
  assert.equal(problems.length, 3);
  const notified = problems.map(({ message, hosts }) => `${hosts.join()} ${message}`).join("\n");
  assert.match(
    notified,
    /^shop\.example .*shop\.crt is not used: no private key in the directory matches it/m,
  );
  assert.match(notified, /^old\.example .*old\.pem is not used: it expired on \d{4}-/m);
  assert.match(notified, /torn\.pem cannot be read: /);
});
