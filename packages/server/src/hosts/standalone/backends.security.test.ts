import assert from "node:assert/strict";
import { it } from "node:test";

import { trustedPrincipalMatcher } from "./authentication-settings.ts";

it("trusts static tokens by default, and a JWT only if its subject is listed", () => {
  const backends = (auth, listed) =>
    ["api", "ada"].filter(trustedPrincipalMatcher({ "ingress.auth": auth, "ingress.backends": listed }));
  assert.deepEqual(backends("token", []), ["api", "ada"]);
  assert.deepEqual(backends("token", ["api"]), ["api"]);
  assert.deepEqual(backends("jwt", []), []);
  assert.deepEqual(backends("jwt", ["api"]), ["api"]);
});
