import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { it } from "node:test";

import { probe } from "./health-probe.ts";

it("a health check that is refused names the host that it has asked for", async () => {
  await using server = createServer(({ url }, response) => response.writeHead(Number(url.slice(1))).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const ask = (path: string) => probe({ port: server.address().port, host: "shop.localhost", path });
  assert.match((await ask("/400")).reason, /with 400\. .* allow shop\.localhost$/);
  assert.match((await ask("/500")).reason, /with 500$/);
});
