/** Tests TLS endpoints of Restate's SDK, using the HTTP version that the two sides negotiate. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { makeCertificate, temporaryDirectory } from "@holdfast/testkit";

const PROGRAM = fileURLToPath(new URL("tls-program.ts", import.meta.url));
const TIMEOUT_MS = 300_000;

function run(folder: string, trusted: boolean) {
  const [key, certificate] = [join(folder, "key"), join(folder, "certificate")];
  return spawnSync(process.execPath, [PROGRAM, key, certificate], {
    encoding: "utf8",
    timeout: TIMEOUT_MS,
    env: { ...process.env, ...(trusted ? { NODE_EXTRA_CA_CERTS: certificate } : {}) },
  });
}

test("a TLS endpoint is invoked over HTTP/2 if it supports it, and only if its certificate is trusted", (t) => {
  const folder = temporaryDirectory(t);
  const { cert, key } = makeCertificate({ names: ["localhost"] });
  writeFileSync(join(folder, "certificate"), cert);
  writeFileSync(join(folder, "key"), key);
  const { stdout, stderr } = run(folder, true);
  const lines = stdout.trim().split("\n");
  assert.deepEqual(
    lines.map((line) => JSON.parse(line || "null") as unknown),
    [
      ["2", "bidirectional", "HTTP/2 alone"],
      ["2", "bidirectional", "both"],
      ["1.1", "request-response", "HTTP/1.1 alone"],
    ],
    stderr,
  );
  assert.match(run(folder, false).stderr, /untrusted certificate authority \(DEPTH_ZERO_SELF_SIGNED_CERT\)/);
});
