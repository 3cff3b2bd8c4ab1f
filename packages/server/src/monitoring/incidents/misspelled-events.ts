/**
 * Finds unused event names that resemble a declared name. The resemblance is no proof of a mistake, so the finding is only a
 * note.
 */

import { closestName, countNoun, DAY } from "@holdfast/protocol";

import { consoleHref, type Finding } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { suggestPage } from "./suggested-actions.ts";

const EDITS_MAX = 2;
const FINDINGS_MAX = 10;
/** A name is reported for this long after its last event. */
const REPORTED_MS = DAY;

export async function findMisspelledEvents({ engine, now }: InvocationScan): Promise<Finding[]> {
  const { subscribers, cancelledHandlers, events } = engine.tables;
  const declared = new Set([...subscribers.keys(), ...cancelledHandlers.keys()]);
  const removed = new Set(events.log.lostSubscriptions?.map(({ name }) => name));
  const unused = [...engine.meters.unusedEvents.byName].filter(
    ([name, { lastAt }]) => now - lastAt < REPORTED_MS && !declared.has(name) && !removed.has(name),
  );
  const findings: Finding[] = [];
  for (const [name, { count, firstAt }] of unused) {
    await engine.pause();
    const similar = closestName(name, declared, Math.min(EDITS_MAX, Math.floor(name.length / 2)));
    if (similar === undefined) continue;
    const page = consoleHref(["events"], { name });
    findings.push({
      identity: `misspelled-event ${name}`,
      kind: "missed-events",
      severity: "note",
      since: firstAt,
      title: `The event name ${name} may be misspelled`,
      impact: `${countNoun(count, "event")} started no handler`,
      cause: `No handler declares this name, but one declares ${similar}`,
      outlook:
        "The senders received no error. Unless the events are meant for a wait, correct the name and send them again",
      calls: count,
      tags: [],
      page,
      actions: [suggestPage("List the events", page, "events", "list", name)],
    });
  }
  return findings.slice(0, FINDINGS_MAX);
}
