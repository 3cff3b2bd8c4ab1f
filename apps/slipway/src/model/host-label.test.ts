import assert from "node:assert/strict";
import { it } from "node:test";

import { hostLabel, LABEL_CHARACTERS_MAX } from "./host-label.ts";

it("every name maps to a valid DNS label, and truncated names stay distinct", () => {
  assert.equal(hostLabel("Ünï cödé"), "uni-code");
  assert.equal(hostLabel("@acme/Shop_API"), "acme-shop-api");
  assert.match(hostLabel("日本"), /^app-[0-9a-f]{6}$/);
  const long = "x".repeat(LABEL_CHARACTERS_MAX);
  assert.equal(hostLabel(long), long);
  const [one, other] = [hostLabel(`${long}1`), hostLabel(`${long}2`)];
  assert.notEqual(one, other);
  for (const label of [one, other]) assert.match(label, /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/);
});
