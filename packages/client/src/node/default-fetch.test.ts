import assert from "node:assert/strict";
import { channel } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { test, type TestContext } from "node:test";

import { defaultFetch } from "./default-fetch.ts";

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as { port: number }).port}/`;
}

test("an aborted request rejects with the reason of its signal", async (t) => {
  const silent = await serve(t, () => {});
  await assert.rejects(defaultFetch(silent, { signal: AbortSignal.timeout(20) }), { name: "TimeoutError" });
  const halfway = await serve(t, (_, response) => response.write("begun"));
  const reason = new Error("enough");
  const controller = new AbortController();
  // Node publishes this when the response headers have arrived.
  const responses = channel("http.client.response.finish");
  const abort = (): void => void setImmediate(() => controller.abort(reason));
  responses.subscribe(abort);
  t.after(() => responses.unsubscribe(abort));
  await assert.rejects(defaultFetch(halfway, { signal: controller.signal }), reason);
});

test("a redirect is returned like any other response", async (t) => {
  const url = await serve(t, (_, response) => response.writeHead(308, { location: "/other" }).end("moved"));
  const response = await defaultFetch(url, { method: "POST", body: "1" });
  assert.deepEqual(
    [response.status, response.headers.get("location"), await response.text()],
    [308, "/other", "moved"],
  );
});

test("a body that is too large for memory is streamed, and a truncated one fails", async (t) => {
  let cut = (): void => {};
  const url = await serve(t, (_, response) => {
    response.writeHead(200, { "content-length": 2 ** 40 }).write("first");
    cut = () => response.destroy();
  });
  const reader = (await defaultFetch(url)).body.getReader();
  assert.equal(Buffer.from((await reader.read()).value).toString(), "first");
  cut();
  await assert.rejects(reader.read());
});
