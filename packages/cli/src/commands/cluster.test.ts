import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { runInProcess } from "../testing/run-in-process.ts";

test("a server without partitions is listed with its version", async () => {
  const members = [
    { name: "idle", status: "up", version: "1.2.3", build: "abc" },
    { name: "old", status: "up" },
  ];
  const info = { servers: [], partitions: [{ id: 0, servers: [] }], members };
  await using server = createServer((_req, res) =>
    res.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(info)),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  const { stdout } = await runInProcess(["cluster", "list", "--admin-url", url]);
  assert.match(stdout, /^idle +1\.2\.3\+abc +up +none$/m);
  assert.match(stdout, /^old +up +none$/m);
});
