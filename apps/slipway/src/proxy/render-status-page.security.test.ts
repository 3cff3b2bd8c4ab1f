import assert from "node:assert/strict";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";

import { fetchPage } from "../testing/slipway-process.ts";
import { rejectUpgrade } from "./proxy-upgrade.ts";
import { statusPageHeaders, renderEdgeStatusPage, type EdgeStatusPage } from "./render-status-page.ts";
import { RoutePublisher } from "./route-publisher.ts";

const SCRIPT = `<script>alert(1)</script>"'&`;
const request = { method: "GET", headers: {} };
const page: EdgeStatusPage = {
  status: 502,
  code: "instance_failed",
  title: SCRIPT,
  text: SCRIPT,
  links: [SCRIPT],
};

const PAGE_HEADERS = statusPageHeaders(page, "text/html");

test("a page escapes untrusted text", () => {
  const html = renderEdgeStatusPage({ ...page, hint: SCRIPT }, request).body;
  assert.doesNotMatch(html, /<script/);
  assert.match(html, /&lt;script>alert\(1\)&lt;\/script>&quot;/);
  assert.doesNotMatch(html, /href="[^"]*<|href="[^"]*"[^>]/);
});

test("a client that requests JSON gets the same message", () => {
  const { type, body } = renderEdgeStatusPage(page, {
    method: "GET",
    headers: { accept: "application/json" },
  });
  assert.equal(type, "application/json");
  assert.deepEqual(JSON.parse(body), { error: { code: "instance_failed", message: SCRIPT } });
});

test("a page cannot run scripts, load resources or be framed", () => {
  const policy = PAGE_HEADERS["Content-Security-Policy"] ?? "";
  assert.match(policy, /default-src 'none'/);
  assert.match(policy, /frame-ancestors 'none'/);
  assert.doesNotMatch(policy, /script-src|unsafe-eval/);
  assert.equal(PAGE_HEADERS["X-Content-Type-Options"], "nosniff");
});

test("an unknown host gets a page with these headers", async (t) => {
  const edge = new RoutePublisher([]);
  t.after(() => edge.close());
  const { headers, body } = await fetchPage(await edge.listen(0), `a"onload="b.localhost`);
  const expected = { ...PAGE_HEADERS, "X-Slipway-Error": "unknown_host" };
  for (const [name, value] of Object.entries(expected)) assert.equal(headers[name.toLowerCase()], value);
  assert.doesNotMatch(body, /"onload="/);
});

test("pages sent in response to an upgrade have the same headers", async () => {
  let sent = "";
  const client = new Duplex({
    read: () => {},
    write: (chunk: Buffer, _encoding, done) => {
      sent += chunk.toString();
      done();
    },
  });
  rejectUpgrade(new IncomingMessage(new Socket()), client, page);
  await new Promise((resolve) => client.once("finish", resolve));
  for (const [name, value] of Object.entries(PAGE_HEADERS))
    assert.ok(sent.includes(`${name}: ${value}\r\n`), name);
});
