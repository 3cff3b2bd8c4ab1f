import assert from "node:assert/strict";
import { it } from "node:test";

import { Presence } from "./presence.ts";

it("hides a short outage, and reports the latest reason for a long one", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const presence = new Presence(3_000);
  presence.lost("gone");
  const patient = presence.require();
  t.mock.timers.tick(2_999);
  presence.found();
  await patient;

  const begun = presence.unlessAway(new Promise(() => undefined));
  presence.lost("gone");
  t.mock.timers.tick(2_000);
  presence.lost("read-only");
  t.mock.timers.tick(1_000);
  await assert.rejects(begun, { code: "database_away", message: "read-only" });
  await assert.rejects(presence.require(), { message: "read-only" });
  assert.equal(await presence.ifThere(new Promise(() => undefined)), undefined);
  presence.found();
  assert.equal(await presence.unlessAway(Promise.resolve(1)), 1);
});
