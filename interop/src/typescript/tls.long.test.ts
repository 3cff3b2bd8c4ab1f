/** Endpoints of Restate's SDK behind TLS, over the HTTP that the two sides agree on. */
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

test("an endpoint behind TLS is driven over HTTP/2 where it speaks that, and trusted only with a certificate that counts", (t) => {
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
  assert.match(run(folder, false).stderr, /not trusted here \(DEPTH_ZERO_SELF_SIGNED_CERT\)/);
});
