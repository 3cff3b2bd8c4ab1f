import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { INCIDENT_SEVERITIES, MINUTE } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";
import { seededRandom } from "@holdfast/testkit";

import { readDocument } from "../../runtime/engine/documents.ts";
import { mergeFindings, severityRank, type Finding } from "./finding.ts";
import { IncidentLedger } from "./ledger.ts";
import { START, WatchHarness } from "./testing/watch-harness.ts";

const SERVICES = [service("idle", { go: async () => {} })];
const emptyLedger = () => new IncidentLedger({ documents: { scan: () => [] } }, 0);

function finding(fields: Partial<Finding>): Finding {
  const base = { identity: "a", kind: "failing", severity: "ticket", since: 0, title: "", calls: 3 };
  return { ...base, tags: [], actions: [], ...fields };
}

/** Runs one check in the same way as the watch, and returns the events. */
function check(ledger: IncidentLedger, minutes: number, ...findings: Finding[]): string[] {
  const now = minutes * MINUTE;
  const updates = [ledger.update(findings, now), ledger.followAcknowledgements(now)];
  return updates.flatMap(({ news }) => news.map(({ event, sequence }) => `${sequence} ${event}`));
}

test("adding a finding never lowers the severity of an incident or delays it, in any order", () => {
  const random = seededRandom(Number(process.env["HOLDFAST_SEED"] ?? 1));
  const below = (limit: number) => Math.floor(random() * limit);
  for (let round = 0; round < 500; round++) {
    const findings = Array.from({ length: 1 + below(6) }, () =>
      finding({
        identity: `id ${below(3)}`,
        severity: INCIDENT_SEVERITIES[below(3)],
        calls: below(100),
        since: below(1_000),
        ...(below(4) === 0 ? { graceMs: 2 * MINUTE } : {}),
      }),
    );
    for (const merged of mergeFindings(findings)) {
      const parts = findings.filter(({ identity }) => identity === merged.identity);
      assert.equal(
        severityRank(merged.severity),
        Math.min(...parts.map(({ severity }) => severityRank(severity))),
      );
      assert.equal(merged.since, Math.min(...parts.map(({ since }) => since)));
      assert.equal(
        merged.calls,
        parts.reduce((sum, { calls }) => sum + calls, 0),
      );
    }
    const outcome = (some: Finding[]) => {
      const ledger = emptyLedger();
      const alerts = [1, 2].flatMap((minutes) => check(ledger, minutes, ...some)).length;
      return { alerts, worst: severityRank(ledger.open()[0].severity) };
    };
    const together = outcome(findings);
    for (const alone of findings.map((one) => outcome([one])))
      assert.ok(together.worst <= alone.worst && together.alerts >= alone.alerts, JSON.stringify(findings));
  }
});

test("many tickets do not crowd out a page", () => {
  const ledger = emptyLedger();
  const tickets = Array.from({ length: 500 }, (_, n) => finding({ identity: `ticket ${n}` }));
  check(ledger, 0, ...tickets);
  check(ledger, 1, ...tickets, finding({ severity: "page" }));
  assert.equal(ledger.open()[0].severity, "page");
});

test("an acknowledged incident needs attention again when its severity rises or it grows fivefold", () => {
  const ledger = emptyLedger();
  const acknowledge = (request) => ledger.prepareAcknowledgement(ledger.open()[0].id, request, 0).apply();
  check(ledger, 0, finding({}));
  acknowledge({ by: "ada" });
  assert.deepEqual(check(ledger, 1, finding({})), ["1 began", "2 acknowledged"]);
  assert.deepEqual(check(ledger, 2, finding({ calls: 14 })), []);
  assert.equal(ledger.open()[0].acknowledged.by, "ada");
  assert.deepEqual(check(ledger, 3, finding({ calls: 15 })), ["3 worsened"]);
  assert.equal(ledger.open()[0].acknowledged, undefined);

  acknowledge({});
  assert.deepEqual(check(ledger, 4, finding({})), ["4 acknowledged"]);
  acknowledge(undefined);
  assert.deepEqual(check(ledger, 5, finding({})), ["5 unacknowledged"]);
  acknowledge({});
  check(ledger, 6, finding({}));
  check(ledger, 7, finding({ severity: "page" }));
  assert.equal(ledger.open()[0].acknowledged, undefined);
  assert.deepEqual(check(ledger, 8, finding({ severity: "page" })), ["7 worsened"]);

  const [{ id }] = ledger.open();
  check(ledger, 9);
  assert.throws(() => ledger.prepareAcknowledgement(id, {}, 0), { code: "incident-changed" });
  assert.throws(() => ledger.prepareAcknowledgement("inc_x", {}, 0), { code: "incident-not-found" });
});

test("incidents that release 0.3 stored are read, and an unreadable one is reported and left unchanged", async (t) => {
  const stored = JSON.parse(readFileSync(new URL("fixtures/ledger-1.json", import.meta.url), "utf8"));
  const newer = '{"version":2}';
  const harness = await WatchHarness.start(t, SERVICES);
  await harness.past.advanceTo(START + 40 * MINUTE);
  const documents = Object.entries({ ...stored, "incidents/inc_newer": newer }).map(([key, text]) => ({
    key,
    text,
  }));
  await harness.past.engine.propose({ kind: "keep-documents" }, documents);

  const ledger = new IncidentLedger(harness.past.engine.tables, harness.past.clock.now());
  const summary = ({ kind, severity, calls, actions }) => [kind, severity, calls, actions.length];
  assert.deepEqual(ledger.open().map(summary), [
    ["failing", "page", 3, 3],
    ["queue", "ticket", 1, 3],
  ]);
  assert.deepEqual(ledger.healed().map(summary), [["server", "ticket", 0, 0]]);

  await harness.release("first", SERVICES);
  await harness.after(0);
  const { open, healed } = await harness.after(6);
  assert.match(open[0].cause, /inc_newer.*version 2/);
  assert.deepEqual(healed.map(({ id }) => `incidents/${id}`).toSorted(), Object.keys(stored));
  assert.equal(readDocument(harness.past.engine.tables, "incidents/inc_newer"), newer);
  for (const { id } of ledger.open())
    assert.equal(JSON.parse(readDocument(harness.past.engine.tables, `incidents/${id}`)).version, 1);
});

test("an acknowledgement given before a higher severity is announced is repeated after that announcement", () => {
  const ledger = emptyLedger();
  const page = finding({ severity: "page" });
  check(ledger, 0, finding({}));
  assert.deepEqual(check(ledger, 1, finding({})), ["1 began"]);
  check(ledger, 2, page);
  ledger.prepareAcknowledgement(ledger.open()[0].id, {}, 0).apply();
  assert.deepEqual(check(ledger, 2.5, page), ["2 acknowledged"]);
  assert.deepEqual(check(ledger, 3, page), ["3 worsened", "4 acknowledged"]);
});

test("a new cause is sent once, after it has lasted a minute", () => {
  const ledger = emptyLedger();
  const having = (...ids: string[]) => finding({ causes: ids.map((id) => ({ id, text: id })) });
  const checks = [["a"], ["a"], ["a", "b"], ["a"], ["b"], ["b"], ["a"], ["a"], ["b"], ["b"]];
  assert.deepEqual(
    checks.map((ids, n) => check(ledger, 10 * n, having(...ids)).join()),
    ["", "1 began", "", "", "", "2 worsened", "", "", "", ""],
  );
  const earlierRelease = finding({ causes: [{ id: "change", text: "", at: 0 }] });
  assert.deepEqual(
    [100, 110].flatMap((minutes) => check(ledger, minutes, earlierRelease)),
    [],
  );
});

test("errors that keep changing cause alerts at increasing intervals", () => {
  const ledger = emptyLedger();
  const minutes = Array.from({ length: 24 * 60 }, (_, minute) => minute);
  const causes = (minute: number) => [{ id: `error ${Math.floor(minute / 2)}`, text: "" }];
  assert.deepEqual(
    minutes.filter((minute) => check(ledger, minute, finding({ causes: causes(minute) })).length > 0),
    [1, 3, 9, 19, 39, 79, 159, 319, 639, 1279],
  );
});
