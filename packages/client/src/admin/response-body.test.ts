import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";

import { collectGarbage } from "@holdfast/testkit";

import { connect } from "../index.ts";

const streams = {
  backup: async (admin) => (await admin.backup()).contents,
  journals: (admin) => admin.invocations.journals(),
};

for (const [name, open] of Object.entries(streams))
  test(`the stream of ${name}() is complete if it is first read after a garbage collection`, async () => {
    await using server = createServer((_request, response) => response.end("contents")).listen(
      0,
      "127.0.0.1",
    );
    await once(server, "listening");
    const url = `http://127.0.0.1:${server.address().port}`;
    const stream = await open(connect({ url, adminUrl: url, fetch }).admin);
    await collectGarbage();
    assert.equal(await text(stream), "contents");
  });
