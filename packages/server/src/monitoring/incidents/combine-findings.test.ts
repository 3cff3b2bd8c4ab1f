import assert from "node:assert/strict";
import { it } from "node:test";

import { HOUR } from "@holdfast/protocol";

import { mergeIncidentFindings, dropPropagatedFindings, withRemoteWaitFindings } from "./combine-findings.ts";
import { resolvedIncidentImpact } from "./finding.ts";
import { suggestBulkAction, suggestCancel } from "./suggested-actions.ts";

const BANK = { service: "bank", handler: "charge" };

function finding(kind: string, more = {}) {
  const { service, handler } = { ...BANK, ...more };
  const identity = `${kind} ${service}/${handler}`;
  return {
    identity,
    kind,
    severity: "note",
    ...BANK,
    since: 2 * HOUR,
    title: kind,
    calls: 1,
    tags: [],
    actions: [],
    ...more,
  };
}

it("adds the poisoned calls of a partition to the outage in another one, unless they are much older", () => {
  const outage = finding("failing", { severity: "page", calls: 9 });
  const found = mergeIncidentFindings([
    [finding("poisoned")],
    [outage],
    [finding("poisoned", { since: HOUR })],
  ]);
  assert.deepEqual(
    found.map(({ kind, severity, calls }) => [kind, severity, calls]),
    [
      ["failing", "page", 10],
      ["poisoned", "note", 1],
    ],
  );
});

it("describes the combined impact of an ended incident in the past tense", () => {
  const impact = "1 call failed";
  const final = finding("failing", { impact, state: { isFinal: true } });
  for (const part of [final, finding("rejected", { impact }), finding("slowdown", { impact })])
    assert.match(
      resolvedIncidentImpact(mergeIncidentFindings([[part], [part]])[0]).impact,
      /^2 calls were affected in 2 partitions/,
    );
  const [mixed] = mergeIncidentFindings([[final], [finding("failing", { impact })]]);
  assert.match(mixed.impact, /^2 calls are affected/);
  assert.equal(resolvedIncidentImpact(mixed).impact, "2 calls were affected at the peak");
});

it("suggests an action with a filter only if every affected partition considers it safe", () => {
  const retry = suggestBulkAction("retry", "Retry now", { ...BANK, failureGroup: "g" });
  const byId = suggestBulkAction("retry", "Retry now", { ids: ["one"] });
  const actionsOf = (...actions) =>
    mergeIncidentFindings(actions.map((own) => [finding("failing", { actions: own })]))[0].actions;
  assert.deepEqual(actionsOf([byId], [retry]), [retry]);
  assert.deepEqual(actionsOf([byId], [retry], []), [byId]);
  assert.deepEqual(actionsOf([retry], []), []);
});

it("reports only the callee if a caller in another partition propagates its failures", () => {
  const state = { isFinal: true };
  const callee = finding("failing", { state, severity: "ticket" });
  const caller = finding("failing", { state, severity: "page", service: "shop" });
  const failedAt = new Map([
    [caller.identity, "call bank/charge"],
    [callee.identity, "step pay"],
  ]);
  assert.deepEqual(dropPropagatedFindings([caller, callee], failedAt), [{ ...callee, severity: "page" }]);
  failedAt.set(callee.identity, "call shop/charge");
  assert.equal(dropPropagatedFindings([caller, callee], failedAt).length, 1);
});

it("attributes a blocked queue to what its holder's remote callee is waiting for", () => {
  const actions = [suggestCancel("Cancel", "holder")];
  const queue = finding("queue", {
    service: "shop",
    severity: "ticket",
    calls: 5,
    callIds: ["holder"],
    actions,
  });
  const found = (reason: string) => {
    const waits = new Map([
      ["holder", { id: "holder", next: ["callee"] }],
      ["callee", { id: "callee", ...BANK, reason, next: [] }],
    ]);
    return withRemoteWaitFindings([finding("poisoned"), queue], waits).map((one) => [
      one.kind,
      one.severity,
      one.calls,
      one.actions.length,
    ]);
  };
  assert.deepEqual(found("retry"), [["poisoned", "ticket", 6, 0]]);
  assert.deepEqual(found("timer")[1], ["queue", "note", 5, 0]);
  assert.deepEqual(found("decision")[1], ["queue", "ticket", 5, 1]);
});
