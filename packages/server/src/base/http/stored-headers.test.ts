import assert from "node:assert/strict";
import { it } from "node:test";

import { settings } from "../../hosts/standalone/settings.ts";
import { headerFilter } from "./stored-headers.ts";

it("keeps the default headers, but no credentials", () => {
  const filter = headerFilter(settings["ingress.storedHeaders"].default);
  const stored = filter({
    "content-type": "application/json",
    traceparent: "t",
    "x-request-id": "r",
    "x-forwarded-for": "10.0.0.1",
    "x-real-ip": "10.0.0.1",
    "x-api-key": "canary",
    "x-auth-token": "canary",
    "x-restate-id": "spoofed",
    authorization: "canary",
    cookie: "canary",
    "set-cookie": ["canary"],
    "user-agent": "curl",
  });
  assert.deepEqual(stored, [
    ["content-type", "application/json"],
    ["traceparent", "t"],
    ["x-request-id", "r"],
  ]);
});

it("keeps webhook signatures, which handlers verify", () => {
  const filter = headerFilter(settings["ingress.storedHeaders"].default);
  const input = {
    "stripe-signature": "t=1,v1=2",
    "webhook-id": "msg_1",
    "webhook-timestamp": "1",
    "webhook-signature": "v1,2",
    "svix-id": "msg_1",
    "x-hub-signature-256": "sha256=1",
  };
  assert.deepEqual(Object.fromEntries(filter(input)), input);
  assert.deepEqual(filter({ signature: "s", "x-auth-signature": "canary" }), []);
});

it("gives exclusions precedence in any position, and matches names case-insensitively", () => {
  const filter = headerFilter(["!X-Secret", "X-*", "Accept-Language"]);
  assert.deepEqual(filter({ "x-secret": "s", "x-a": "1", "accept-language": "de" }), [
    ["x-a", "1"],
    ["accept-language", "de"],
  ]);
});

it("with *, keeps everything except credentials, hop-by-hop headers and reserved headers", () => {
  const filter = headerFilter(["*", "!accept"]);
  const input = {
    "my-header": "m",
    accept: "a",
    authorization: "canary",
    connection: "close",
    "x-restate-id": "s",
  };
  assert.deepEqual(filter(input), [["my-header", "m"]]);
});

it("rejects invalid patterns and credential headers", () => {
  for (const pattern of ["a*b", "*x*", "x y", "", "authorization", "Cookie"]) {
    assert.throws(() => headerFilter([pattern]), { code: "config-invalid" }, pattern);
  }
  assert.doesNotThrow(() => headerFilter(["!authorization", "x-api-key", "*".replace("*", "a*")]));
});

it("keeps working with more header names than its cache holds", () => {
  const filter = headerFilter(["x-*"]);
  for (let index = 0; index < 5_000; index++) assert.equal(filter({ [`x-${index}`]: "1" }).length, 1);
});
