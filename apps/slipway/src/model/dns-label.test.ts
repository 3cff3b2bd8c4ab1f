import assert from "node:assert/strict";
import { it } from "node:test";

import { toDnsLabel, DNS_LABEL_LENGTH_MAX } from "./dns-label.ts";

it("every name maps to a valid DNS label, and truncated names stay distinct", () => {
  assert.equal(toDnsLabel("Ünï cödé"), "uni-code");
  assert.equal(toDnsLabel("@acme/Shop_API"), "acme-shop-api");
  assert.match(toDnsLabel("日本"), /^app-[0-9a-f]{6}$/);
  const long = "x".repeat(DNS_LABEL_LENGTH_MAX);
  assert.equal(toDnsLabel(long), long);
  const [one, other] = [toDnsLabel(`${long}1`), toDnsLabel(`${long}2`)];
  assert.notEqual(one, other);
  for (const label of [one, other]) assert.match(label, /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/);
});
