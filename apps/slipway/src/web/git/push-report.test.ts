import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { describe, it } from "node:test";

import { environmentOf, mainBranch } from "./branches.ts";
import { banded, packet, readPackets } from "./packets.ts";
import { readReport, writeReport } from "./push-report.ts";

async function contents(bytes: Buffer, pieceBytes: number): Promise<readonly (string | undefined)[]> {
  const pieces = Array.from({ length: Math.ceil(bytes.length / pieceBytes) }, (_, index) =>
    bytes.subarray(index * pieceBytes, (index + 1) * pieceBytes),
  );
  const found: (string | undefined)[] = [];
  for await (const content of readPackets(Readable.from(pieces))) found.push(content?.toString());
  return found;
}

describe("Git's protocol", () => {
  it("has packets, however they arrive", async () => {
    const bytes = Buffer.concat([packet("unpack ok\n"), packet(""), Buffer.from("0000"), packet("é")]);
    for (const pieceBytes of [1, 3, 100])
      assert.deepEqual(await contents(bytes, pieceBytes), ["unpack ok\n", "", undefined, "é"]);
    await assert.rejects(contents(bytes.subarray(0, 7), 100), /in the middle/);
    await assert.rejects(contents(Buffer.from("<html>"), 100), /no packets/);
  });

  it("takes long texts in several packets", async () => {
    const found = await contents(banded(2, "x".repeat(100_000)), 70_000);
    assert.deepEqual(
      found.map((text) => text?.[0]),
      ["\u0002", "\u0002"],
    );
    assert.equal(found.join("").replaceAll("\u0002", "").length, 100_000);
  });

  it("reports what was refused, and why", async () => {
    const report = readReport([
      "unpack ok\n",
      "ok refs/heads/main\n",
      "option forced-update\n",
      "ng refs/heads/x no\n",
    ]);
    assert.deepEqual(
      report.refs.map(({ name, refusal, options }) => [name, refusal, options]),
      [
        ["refs/heads/main", undefined, ["option forced-update"]],
        ["refs/heads/x", "no", []],
      ],
    );
    const refs = report.refs.map((ref) => ({ ...ref, refusal: ref.refusal ?? "the deployment has failed" }));
    assert.deepEqual(await contents(writeReport({ ...report, refs }), 1_000), [
      "unpack ok\n",
      "ng refs/heads/main the deployment has failed\n",
      "ng refs/heads/x no\n",
      undefined,
    ]);
  });
});

it("the main branch is production, every other one a preview", () => {
  assert.equal(mainBranch(["master"]), "master");
  assert.equal(mainBranch(["master", "main"]), "main");
  assert.equal(environmentOf("main", "main"), "production");
  assert.equal(environmentOf("feature/Log-In", "main"), "feature-log-in");
  assert.equal(environmentOf("production", "main"), "branch-production");
});
