/** Tests discovery of Restate protocol endpoints: HTTP version selection, fallbacks and failures. */

import assert from "node:assert/strict";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { describe, it } from "node:test";

import type { EndpointManifest } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { listen } from "../../../base/http/testing/loopback.ts";
import { discoverManifest, type DiscoveryOptions } from "../discovery.ts";
import { anyAddress } from "../testing/session-harness.ts";
import { RESTATE_CLUSTER_NAME } from "./http-exchange.ts";
import { MANIFEST_V4, ScriptedRestate, scriptedRestateManifest } from "./testing/scripted-restate.ts";

const find = (url: string, options?: DiscoveryOptions): Promise<EndpointManifest> =>
  discoverManifest(url, { "x-own": "header" }, anyAddress(), options);

const overTcp = (welcome: (socket: Socket) => void) => listen(createTcpServer(welcome));
const overHttp1 = (answer: (response: ServerResponse) => void) =>
  listen(createServer((_request, response) => answer(response)));

function answerManifest(response: ServerResponse, changes: object = {}): void {
  response.writeHead(200, { "content-type": MANIFEST_V4, "x-restate-server": "scripted/1" });
  response.end(JSON.stringify({ ...scriptedRestateManifest, ...changes }));
}

describe("discovery of a Restate endpoint", { concurrency: true }, () => {
  it("selects HTTP/2 if both versions are supported, even if the first HTTP/2 connection is dropped", async () => {
    await using over1 = await overHttp1(answerManifest);
    await using over2 = await ScriptedRestate.listen();
    let hangsUp = true;
    await using server = await overTcp((socket) => {
      socket.once("data", (first) => {
        const isHttp2 = first.toString("latin1").startsWith("PRI ");
        if (isHttp2 && hangsUp) {
          hangsUp = false;
          socket.destroy();
          return;
        }
        const behind = connect(Number(new URL(isHttp2 ? over2.url : over1.url).port), "127.0.0.1");
        behind.on("error", () => socket.destroy());
        behind.write(first);
        socket.pipe(behind).pipe(socket);
      });
    });
    const { restate } = await find(server.url);
    assert.equal(hangsUp, false);
    assert.deepEqual([restate?.http, restate?.mode], ["2", "bidirectional"]);
  });

  it("succeeds if only HTTP/2 is supported, and leaves no connection open", async () => {
    await using endpoint = await ScriptedRestate.listen();
    const { sdk, wires, restate } = await find(endpoint.url);
    await until(() => endpoint.sessions.size === 0);
    assert.deepEqual([sdk, wires], ["scripted/1", ["restate"]]);
    assert.deepEqual(restate, {
      minProtocolVersion: 5,
      maxProtocolVersion: 7,
      mode: "bidirectional",
      http: "2",
    });
  });

  it("overrides deployment headers that clash with the engine's own, regardless of case", async () => {
    const theirs = { "X-Restate-Cluster-Name": "evil", Accept: "text/evil", "X-Own": "kept" };
    await using endpoint = await ScriptedRestate.listen();
    await discoverManifest(endpoint.url, theirs, anyAddress());
    const overHttp2Seen = endpoint.discoveries.at(-1);
    let overHttp1Seen: IncomingHttpHeaders = {};
    await using server = await overHttp1((response) => {
      overHttp1Seen = response.req.headers;
      answerManifest(response);
    });
    await discoverManifest(server.url, theirs, anyAddress(), { http11Only: true });
    for (const headers of [overHttp1Seen, overHttp2Seen]) {
      assert.equal(headers?.["x-restate-cluster-name"], RESTATE_CLUSTER_NAME);
      assert.doesNotMatch(String(headers?.accept), /evil/);
      assert.equal(headers?.["x-own"], "kept");
    }
  });

  it("succeeds if the endpoint supports only HTTP/1.1 and compares media types literally", async () => {
    await using server = await overHttp1((response) => {
      const types = String(response.req.headers.accept)
        .split(",")
        .map((type) => type.trim());
      if (types.includes(MANIFEST_V4)) answerManifest(response);
      else response.writeHead(415).end();
    });
    const { restate } = await find(server.url);
    assert.deepEqual([restate?.mode, restate?.http], ["bidirectional", "1.1"]);
  });

  it("does not use HTTP/2 if http11Only is set", async () => {
    let asked = 0;
    let spoke = "";
    await using server = await overTcp((socket) => {
      asked += 1;
      socket.on("data", (chunk) => {
        spoke = String(chunk);
        socket.destroy();
      });
    });
    await assert.rejects(find(server.url, { http11Only: true }), { code: "deployment-unreachable" });
    assert.match(spoke, /^GET \/discover HTTP\/1\.1/);
    assert.equal(asked, 4, "a connection that breaks is tried again, in the same way");
  });

  it("reports both errors if the server speaks neither HTTP version", async () => {
    await using server = await overTcp((socket) => socket.end("* OK IMAP4 ready\r\n"));
    await assert.rejects(find(server.url), (error: Error) => {
      assert.match(error.message, /over HTTP\/1.1: HPE_\w+; over HTTP\/2: /);
      assert.doesNotMatch(error.message, /IMAP/);
      return true;
    });
  });

  it("reports the status if the server rejects HTTP/1.1 with a status and supports nothing else", async () => {
    await using server = await overHttp1((response) => response.writeHead(505).end());
    await assert.rejects(find(server.url), /returned status 505/);
  });

  it("rejects a Holdfast manifest that claims to be a Restate manifest", async () => {
    await using server = await overHttp1((response) => {
      response.writeHead(200, { "content-type": "application/vnd.holdfast.manifest.v1+json" });
      const services = [{ name: "a", kind: "service", handlers: [{ name: "b", kind: "plain" }] }];
      response.end(
        JSON.stringify({
          wires: ["restate"],
          sdk: "x",
          runtime: "x",
          restate: { maxProtocolVersion: "six" },
          services,
        }),
      );
    });
    await assert.rejects(find(server.url), /unknown field "restate"/);
  });
});
