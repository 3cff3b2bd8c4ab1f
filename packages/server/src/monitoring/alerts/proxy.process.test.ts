import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { promisify } from "node:util";

import { freePort } from "@holdfast/testkit";

const SEND = `
  import { parseAlertDestinations } from ${JSON.stringify(import.meta.resolve("./alert-destinations.ts"))};
  import { alertOf } from ${JSON.stringify(import.meta.resolve("./testing/alerts-harness.ts"))};
  const [receiver] = parseAlertDestinations("chat=" + process.argv[1], { product: "Holdfast", setting: "receivers" });
  console.log((await receiver.send(alertOf("a"), AbortSignal.timeout(60_000))).error);`;

test("alerts use HTTPS_PROXY with NODE_USE_ENV_PROXY, and a failure without that variable names it", async (t) => {
  const tunnels = [];
  const proxy = createServer().on("connect", ({ url }, socket) => {
    tunnels.push(url);
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => void proxy.close());
  const receiver = `127.0.0.1:${await freePort()}`;
  const errorWith = async (env) => {
    const args = ["--input-type=module", "--eval", SEND, `https://${receiver}/hook`];
    return (await promisify(execFile)(process.execPath, args, { env })).stdout;
  };
  const HTTPS_PROXY = `http://127.0.0.1:${proxy.address().port}`;
  assert.match(await errorWith({ HTTPS_PROXY }), /ECONNREFUSED.*HTTPS_PROXY only if .*NODE_USE_ENV_PROXY=1/);
  assert.doesNotMatch(await errorWith({}), /PROXY/);
  assert.deepEqual(tunnels, []);
  assert.doesNotMatch(await errorWith({ HTTPS_PROXY, NODE_USE_ENV_PROXY: "1" }), /PROXY/);
  assert.deepEqual(tunnels, [receiver]);
});
