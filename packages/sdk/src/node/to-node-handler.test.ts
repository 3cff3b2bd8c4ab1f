import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import * as http2 from "node:http2";
import { test } from "node:test";

import { until } from "@holdfast/testkit";

import { toNodeHandler } from "./to-node-handler.ts";

test("the body is cancelled if the client disconnects before the response starts", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const client = request({ host: "127.0.0.1", port: server.address().port }).end();
  const disconnected = once(client, "error");
  const [incoming, response] = await once(server, "request");
  client.destroy();
  await Promise.all([disconnected, once(response, "close")]);

  const cancel = t.mock.fn();
  await toNodeHandler(async () => new Response(new ReadableStream({ cancel })))(incoming, response);
  await until(() => cancel.mock.callCount() > 0, "the cancellation");
  assert.equal(cancel.mock.callCount(), 1);
});

test("the body is cancelled if an HTTP/2 stream closes before the response starts", async (t) => {
  const server = http2.createServer().listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const session = http2.connect(`http://127.0.0.1:${server.address().port}`);
  t.after(() => session.destroy());
  const stream = session.request();
  const [incoming, response] = await once(server, "request");
  stream.close(http2.constants.NGHTTP2_CANCEL);
  await once(response, "close");

  const cancel = t.mock.fn();
  const handled = toNodeHandler(async () => new Response(new ReadableStream({ cancel })))(incoming, response);
  await until(() => cancel.mock.callCount() > 0, "the cancellation");
  await handled;
});
