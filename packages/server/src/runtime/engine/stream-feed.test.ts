import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { streamKey } from "@holdfast/engine";

import { inProcess, SessionWorld } from "../invoker/testing/session-harness.ts";
import { DESCRIBE_STREAM_WRITER_RPC } from "./remote-stream-writers.ts";
import { StreamFeed, streamFeedCursor } from "./stream-feed.ts";

const CHAT = { name: "chat" };
const id = "inv_11110Rzeqthr339VuGDeoAU6ZFvr4EoVzz";
const open = (engine, request) => StreamFeed.open(engine, { ...CHAT, ...request }, () => {});

describe("only the current leader rejects a reader", () => {
  for (const [what, code, read] of [
    ["an unknown position", "stream-trimmed", (engine) => open(engine, { after: streamFeedCursor(1, 3) })],
    ["an unknown writer", "invocation-not-found", (engine) => open(engine, { invocationId: id })],
    [
      "an unknown writer of another partition's stream",
      "invocation-not-found",
      (engine) => DESCRIBE_STREAM_WRITER_RPC.run(engine, { id, key: streamKey(CHAT) }),
    ],
  ])
    it(`for ${what}`, async () => {
      await using world = await SessionWorld.open(await inProcess([]));
      world.log.isShared = true;
      await assert.rejects(read(world.engine), { code });
      world.log.verdict = () => "fenced";
      await assert.rejects(read(world.engine), { code: "shutting-down" });
    });
});
