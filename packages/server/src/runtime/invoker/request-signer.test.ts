import assert from "node:assert/strict";
import { test } from "node:test";

import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { ChannelSigner } from "./request-signer.ts";

test("the server writes the authenticated records of the protocol's test vectors", () => {
  const { channel } = readProtocolVectors("signatures") as {
    channel: { key: string; records: Array<{ payload: string; record: string }> };
  };
  const signer = new ChannelSigner(Buffer.from(channel.key, "hex"));
  for (const { payload, record } of channel.records)
    assert.equal(Buffer.from(signer.seal(Buffer.from(payload, "hex"))).toString("hex"), record);
});
