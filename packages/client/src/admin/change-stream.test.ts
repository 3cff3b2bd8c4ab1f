import assert from "node:assert/strict";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, describe, test } from "node:test";

import { connect, type AdminClient } from "../index.ts";

let server: Server;
let admin: AdminClient;
let response: (res: ServerResponse) => void;

describe("the stream of changes", () => {
  beforeEach(async () => {
    server = createServer((_req, res) => {
      res.writeHead(200, { "content-type": "application/x-ndjson" });
      response(res);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    admin = connect({ url, adminUrl: url }).admin;
  });
  afterEach(async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  });

  test("changes arrive as they happen, in chunks of any size, and keep-alive lines are skipped", async () => {
    const text = [0, 0, 1, 1, 2].map((changes) => `${JSON.stringify({ changes })}\n`).join("");
    response = (res) => {
      for (const piece of text) res.write(piece);
    };
    let count = 0;
    for await (const _change of admin.changes()) if (++count === 3) break;
    assert.equal(count, 3);
  });

  test("a closed connection is an error, unless the caller closed it", async () => {
    response = (res) => res.end('{"changes":0}\n');
    const stream = admin.changes();
    assert.equal((await stream.next()).done, false);
    await assert.rejects(stream.next(), { code: "unreachable", message: /was lost/ });

    response = (res) => void res.write('{"changes":0}\n');
    const stop = new AbortController();
    const stopped = admin.changes({ signal: stop.signal });
    await stopped.next();
    setImmediate(() => stop.abort());
    assert.equal((await stopped.next()).done, true);
  });
});
