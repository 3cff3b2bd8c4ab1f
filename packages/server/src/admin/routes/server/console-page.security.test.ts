/**
 * Anyone who can reach the admin port gets the console page. It must contain no data, and must not allow third-party scripts
 * to run.
 */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";

import type { HarnessResponse } from "../../../ingress/testing/ingress-harness.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import { consolePageResponse, readConsolePage } from "./console-page.ts";

const BROWSER = { accept: "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8" };
let harness: AdminHarness;

before(async () => {
  harness = await AdminHarness.start({ token: "s3cret" });
});
after(() => harness.close());

function open(path: string, headers: Readonly<Record<string, string>> = {}): Promise<HarnessResponse> {
  return harness.get(path, { headers: { ...BROWSER, ...headers } });
}

test("a browser gets the page without a token, and nothing else", async () => {
  const { status, headers, text } = await open("/");
  assert.equal(status, 200);
  assert.equal(headers.get("content-type"), "text/html; charset=utf-8");
  assert.match(text, /^<!doctype html>/);
  assert.equal((await open("/?from=a-link")).status, 200);
  for (const path of ["/invocations", "/health", "/index.html"])
    assert.equal((await open(path)).status, 401, path);
});

test("non-browser clients get the same response as for any unknown path", async () => {
  for (const accept of ["*/*", "application/json"]) {
    const headers = { accept, authorization: "Bearer s3cret" };
    assert.equal((await harness.get("/", { headers })).json.error, "not-found");
    assert.equal((await harness.get("/", { headers: { accept } })).json.error, "unauthorized");
  }
});

test("the page runs only its own script, connects only to its own server, and cannot be framed", async () => {
  const { headers } = await open("/");
  const policy = new Map(
    (headers.get("content-security-policy") ?? "").split("; ").map((rule) => {
      const [name = "", ...values] = rule.split(" ");
      return [name, values.join(" ")];
    }),
  );
  assert.equal(policy.get("default-src"), "'none'");
  assert.match(policy.get("script-src") ?? "", /^'sha256-[\w+/]{43}='$/);
  assert.match(policy.get("style-src") ?? "", /^'sha256-[\w+/]{43}='$/);
  assert.equal(policy.get("connect-src"), "'self'");
  for (const rule of ["base-uri", "form-action", "frame-ancestors"])
    assert.equal(policy.get(rule), "'none'", rule);
  assert.equal(headers.get("x-content-type-options"), "nosniff");
  assert.equal(headers.get("referrer-policy"), "no-referrer");
});

test("a link on another site opens the page, but another site cannot read data", async () => {
  const fromElsewhere = { "sec-fetch-site": "cross-site", authorization: "Bearer s3cret" };
  assert.equal((await open("/", fromElsewhere)).status, 200);
  assert.equal((await open("/invocations", fromElsewhere)).json.error, "origin-not-allowed");
});

test("the response reports that the console has not been built", async () => {
  const nowhere = pathToFileURL(`${import.meta.dirname}/no-such-file.json`);
  const { status, body } = consolePageResponse(await readConsolePage(nowhere), true);
  assert.equal(status, 404);
  assert.match(Buffer.from(body).toString(), /^The console has not been built\. .*run `npm ci`/);
});

test("a client that does not accept gzip gets the uncompressed page", () => {
  const page = { policy: "default-src 'none'", gzip: gzipSync("<p>hello").toString("base64") };
  const { headers, body } = consolePageResponse(page, false);
  assert.equal(Buffer.from(body).toString(), "<p>hello");
  assert.ok(!headers.includes("content-encoding"));
});
