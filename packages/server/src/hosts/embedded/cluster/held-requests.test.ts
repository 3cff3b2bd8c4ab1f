import assert from "node:assert/strict";
import { it } from "node:test";

import { encodeProcedureValue } from "../../../cluster/index.ts";
import { NO_SERVICES_RANK } from "./definition-history.ts";
import { createHoldRule } from "./held-requests.ts";

const shop = (...handlers) => [
  { name: "shop", kind: "service", handlers: handlers.map((each) => ({ kind: "plain", ...each })) },
];
const ping = { name: "ping" };
const mail = { name: "mail", on: ["paid"], cancelOn: ["refunded"], schedules: [{ cron: "0 2 * * *" }] };
const call = (handler: string) => ["submit", [{ service: "shop", handler }]];
const paid = ["emit", [{ name: "paid" }]];
const [OLDER, NEWER, BEHIND_0_5] = [{ rank: 0, leaderRank: 1 }, { rank: 2, leaderRank: 1 }, { rank: 2 }];

function isHeld({ rank, leaderRank }, own, registered, [name, args, recorded = []]): boolean {
  const rule = createHoldRule(
    { own, registered, rank, registeredRank: 1 },
    { rank: leaderRank },
    () => false,
  );
  return rule({ name, args: encodeProcedureValue(args), recorded }) !== undefined;
}

it("work for a handler that an older leader lacks waits", () => {
  const events = [[{ name: "paid" }, { name: "other" }]];
  for (const caller of [NEWER, BEHIND_0_5]) {
    const waits = (request) => isHeld(caller, shop(ping, mail), shop(ping), request);
    for (const request of [
      call("mail"),
      paid,
      ["emit", [{ name: "refunded" }]],
      ["emitAll", events],
      ["changeSchedules", ["create", [{ service: "shop", handler: "mail" }]]],
      ["changeSchedules", ["run", ["shop/mail"]]],
      ["changeSubscriptions", ["update", ["id", { sink: "service://shop/mail" }]]],
    ])
      // A leader of release 0.5 does not hand over, so it rejects everything but events.
      assert.equal(
        waits(request),
        caller === NEWER || request[0].startsWith("emit"),
        JSON.stringify(request),
      );
    for (const request of [
      call("missing"),
      ["emit", [{ name: "other" }]],
      ["cancel", ["id"]],
      ["readSchedules", ["list", []]],
      ["changeSubscriptions", ["create", [null]]],
      [...call("mail"), [{ ok: true }]],
      ["emitAll", events, [{ ok: true }]],
    ])
      assert.equal(waits(request), false, JSON.stringify(request));
  }
});

it("work for a changed handler waits only if the leader's version is older", () => {
  for (const { change, request } of [
    { change: { inputSchema: {} }, request: call("ping") },
    { change: { on: ["paid"] }, request: paid },
  ])
    assert.deepEqual(
      [OLDER, NEWER, BEHIND_0_5].map((caller) =>
        isHeld(caller, shop({ ...ping, ...change }), shop(ping), request),
      ),
      [false, true, request === paid],
    );
});

it("a leader of release 0.5 gets the work of handlers that a newer SDK only describes differently", () => {
  assert.equal(isHeld(BEHIND_0_5, shop({ ...mail, certain: {} }, ping), shop(mail), paid), false);
});

it("a leader without services gets all work except webhooks", () => {
  const caller = { rank: NO_SERVICES_RANK, leaderRank: NO_SERVICES_RANK };
  const registered = shop(mail, { name: "hook", verifies: true });
  assert.deepEqual(
    [paid, call("mail"), call("hook")].map((request) => isHeld(caller, [], registered, request)),
    [false, false, true],
  );
});

it("a subscriber that a newer leader has removed holds neither calls nor events", () => {
  const receipts = { ...shop(mail)[0], name: "receipts" };
  for (const own of [shop(ping, mail), [...shop(ping), receipts]])
    for (const name of ["paid", "refunded"]) {
      assert.equal(isHeld(OLDER, own, shop(ping), ["emit", [{ name }]]), false);
      assert.equal(isHeld(OLDER, own, shop(ping), ["emitAll", [[{ name }]]]), false);
    }
  assert.equal(isHeld(OLDER, shop(ping, mail), shop(ping), call("mail")), false);
  // Neither an unrelated leader nor one without services has removed the subscriber.
  assert.equal(isHeld(OLDER, [receipts], shop(ping), paid), true);
  assert.equal(isHeld({ ...OLDER, leaderRank: NO_SERVICES_RANK }, shop(ping, mail), shop(ping), paid), true);
});
