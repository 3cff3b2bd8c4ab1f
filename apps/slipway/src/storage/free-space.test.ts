import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { it } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";

import { requireFreeSpace } from "./free-space.ts";

it("rejects a write that would fill the disk, and reports the free space", async () => {
  await requireFreeSpace(tmpdir(), 0);
  await assert.rejects(requireFreeSpace(tmpdir(), 2 ** 60), (error) => {
    assert.match(String(error), /is full: [\d,]+ MB free, and Slipway reserves [\d,]+ MB for applications/);
    return error instanceof TerminalError && error.code === "disk_full";
  });
});
