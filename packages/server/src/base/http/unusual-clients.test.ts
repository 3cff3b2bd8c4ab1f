/** Tests how both listeners handle unusual clients. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { after, describe, it } from "node:test";

import { needsLinux, until } from "@holdfast/testkit";

import { AdminHarness } from "../../admin/testing/admin-harness.ts";
import { IngressHarness } from "../../ingress/testing/ingress-harness.ts";

const ingress = await IngressHarness.start();
const admin = await AdminHarness.start();
after(() => Promise.all([ingress.close(), admin.close()]));

describe("a HEAD request, as monitors send it,", () => {
  async function ask(method: string, url: string): Promise<{ text: string; told: unknown }> {
    const response = await fetch(url, { method });
    const text = await response.text();
    const headers = new Map(response.headers);
    // Ignore headers that vary between requests. The client itself closes the connection after HEAD.
    for (const name of ["date", "x-restate-id", "connection", "keep-alive"]) headers.delete(name);
    return { text, told: [response.status, Object.fromEntries(headers)] };
  }

  it("gets the same response as GET, without the body", async () => {
    const paths = {
      [ingress.server.url]: ["/restate/health", "/Counter/a/get", "/restate/output/nothing", "/Nobody/knows"],
      [admin.server.url]: ["/health", "/version", "/deployments", "/services/Nobody", "/openapi"],
    };
    for (const [server, below] of Object.entries(paths)) {
      for (const path of below) {
        const [got, head] = [await ask("GET", server + path), await ask("HEAD", server + path)];
        assert.deepEqual(head, { text: "", told: got.told }, path);
        assert.notEqual(got.text, "", path);
      }
    }
  });

  it("is rejected wherever GET is", async () => {
    const response = await fetch(`${ingress.server.url}/restate/lookup`, { method: "HEAD" });
    assert.deepEqual([response.status, response.headers.get("allow")], [405, "POST"]);
  });
});

/** Builds a request that offers an HTTP/2 upgrade, as Java's HTTP client does. */
function offering(method: string, path: string, body = ""): string {
  const offer = "Connection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AAEAAEAAAAIAAAAB\r\nUpgrade: h2c";
  const rest = `Content-Length: ${body.length}\r\nHost: localhost\r\nContent-Type: application/json`;
  return `${method} ${path} HTTP/1.1\r\n${offer}\r\n${rest}\r\n\r\n${body}`;
}

it("a request that offers HTTP/2 gets an HTTP/1.1 response, and so does the next one on the connection", async () => {
  for (const [{ server }, requests] of [
    [ingress, [offering("POST", "/Greeter/greet", '{"name":"Ada"}'), offering("GET", "/restate/health")]],
    [admin, [offering("GET", "/cluster-health"), offering("PATCH", "/services/Secret", '{"public":true}')]],
  ] as const) {
    const socket = connect(server.port, "127.0.0.1").setEncoding("latin1");
    for (const request of requests) {
      socket.write(request);
      const [received] = await once(socket, "data");
      assert.match(received, /^HTTP\/1\.1 200 /);
    }
    socket.destroy();
  }
});

const KEEP_ALIVE_TIMER = "02";

/** Returns the timer that Linux runs for the server's end of a connection, as shown in /proc/net/tcp. */
function timerOf(port: number, client: Socket): string | undefined {
  const end = (of: number): string => `:${of.toString(16).toUpperCase().padStart(4, "0")}`;
  const rows = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const row = rows
    .map((line) => line.trim().split(/\s+/))
    .find(([, from, to]) => from?.endsWith(end(port)) && to?.endsWith(end(client.localPort ?? 0)));
  return row?.[5]?.slice(0, 2);
}

const skip = needsLinux("/proc");

it("TCP keepalive probes an idle client, which may have lost power", { skip }, async (t) => {
  for (const { server } of [ingress, admin]) {
    const client = connect(server.port, "127.0.0.1");
    t.after(() => client.destroy());
    await once(client, "connect");
    await until(() => timerOf(server.port, client) === KEEP_ALIVE_TIMER);
  }
});
