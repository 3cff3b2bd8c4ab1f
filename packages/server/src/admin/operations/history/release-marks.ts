/** The times at which services changed their release, for the charts. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import { HoldfastError, type ReleaseMarker } from "@holdfast/protocol";

import { shape, StoredDocument } from "../../../base/index.ts";
import { documentText } from "../../../runtime/index.ts";
import { nameOfRelease } from "./releases.ts";

/**
 * The key of a document in which Holdfast 0.1.0 stored sampled release times. It is no longer written, but is still read
 * because its times are more accurate than reconstructed ones.
 */
const SAMPLED_KEY = "history/releases";

const sampledDocument = new StoredDocument<{ readonly marks: ReadonlyArray<Omit<ReleaseMarker, "name">> }>({
  name: "list of release times",
  shape: shape.object({
    marks: shape.array(shape.object({ at: shape.number, service: shape.string, deployment: shape.string })),
  }),
  upgrades: [(marks: unknown) => ({ marks })],
});

/** Returns the release changes, oldest first. */
export function releaseMarks(tables: Tables): readonly ReleaseMarker[] {
  const read = sampledDocument.tryRead(SAMPLED_KEY, documentText(tables, SAMPLED_KEY) ?? "[]");
  // If the document is unreadable, fall back to the reconstructed times.
  const sampled = read instanceof HoldfastError ? [] : read.marks;
  const hasSampled = new Set(sampled.map(({ service }) => service));
  const marks: ReleaseMarker[] = sampled.map(({ at, service, deployment }) => {
    const release = releaseHistory(tables, service)?.releases.findLast(
      (each) => each.deployment === deployment && each.registeredAt <= at,
    );
    return { at, service, deployment, ...(release && { name: nameOfRelease(release) }) };
  });
  for (const service of tables.services.keys()) {
    const { releases = [], changes = [] } = releaseHistory(tables, service) ?? {};
    for (const { at, release: number, cause } of changes) {
      const release = releases.find((each) => each.number === number);
      if (release === undefined || (cause === "reconstructed" && hasSampled.has(service))) continue;
      marks.push({ at, service, deployment: release.deployment, name: nameOfRelease(release) });
    }
  }
  return marks.toSorted((a, b) => a.at - b.at);
}
