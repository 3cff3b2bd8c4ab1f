/** Restores a backup, and describes what the restore has lost and what an operator must check. */

import { activeRestoreWindowMs, IN_PROCESS_SCHEME, type Tables } from "@holdfast/engine";
import { formatDuration } from "@holdfast/protocol";
import { backupDataTime, type BackupManifest, restoreBackup } from "@holdfast/storage/backup";

import { unprotectedSdkWarnings } from "../../admin/index.ts";
import { toIso } from "../../base/index.ts";
import { hasUsedOutbox, SUBSCRIPTION_DOCUMENTS } from "../../ingress/index.ts";

type Feature = keyof ReturnType<typeof checkTexts>;

export type RestoreReport = {
  readonly isPassive: boolean;
  /** 0 if the backup has no restore window. */
  readonly restoreWindowMs: number;
  /** Everything that the original acknowledged in this period is lost. `until` is the time of the restore. */
  readonly lost: { readonly from: string; readonly until: string };
  readonly checks: ReadonlyArray<{ readonly feature: Feature; readonly message: string }>;
  readonly warnings: readonly string[];
};

export async function restoreWithReport(
  contents: AsyncIterable<Uint8Array>,
  directory: string,
  options: Pick<NonNullable<Parameters<typeof restoreBackup>[2]>, "activate" | "onManifest" | "onNotice">,
): Promise<{ readonly manifest: BackupManifest; readonly report: RestoreReport }> {
  // The data does not record whether a handler uses transactions.
  const features = new Set<string>(["calls", "transactions"]);
  let isInForce = true;
  const sdkWarnings = new Set<string>();
  const onTables = (tables: Tables): void => {
    for (const feature of featuresOf(tables)) features.add(feature);
    for (const warning of oldSdkWarnings(tables)) sdkWarnings.add(warning);
    isInForce &&= activeRestoreWindowMs(tables) > 0;
  };
  const manifest = await restoreBackup(contents, directory, { ...options, onTables });
  const { restoreWindowMs = 0, restoredFrom } = manifest;
  const [from, now] = [restoredFrom ?? toIso(backupDataTime(manifest)), Date.now()];
  const ageMs = now - Date.parse(from);
  const warnings = [...sdkWarnings];
  if (restoredFrom !== undefined)
    warnings.push(`This is the backup of a passive copy, whose data is from ${restoredFrom}`);
  if (restoreWindowMs > 0 && ageMs > restoreWindowMs)
    warnings.push(
      `The data in the backup is ${formatDuration(ageMs, 2)} old, but its restore window is ${formatDuration(restoreWindowMs)}. Transactions from before the window can commit again, and outbox rows from that time can be lost. Use a newer backup if you have one`,
    );
  if (restoreWindowMs > 0 && !isInForce)
    warnings.push(
      "The restore window was not in force at the time of the backup, because the cluster had not finished its upgrade. Transactions from before the end of that upgrade can commit again",
    );
  const checks = Object.entries(checkTexts(restoreWindowMs > 0))
    .filter(([feature]) => features.has(feature))
    .map(([feature, message]) => ({ feature: feature as Feature, message }));
  const isPassive = restoreWindowMs > 0 && options.activate !== true;
  const lost = { from, until: toIso(now) };
  return { manifest, report: { isPassive, restoreWindowMs, lost, checks, warnings } };
}

/** Covers the deployments that could commit after the backup: those that receive new calls or have in-flight invocations. */
function* oldSdkWarnings(tables: Tables): Generator<string> {
  const current = new Set([...tables.services.values()].map(({ deployment }) => deployment));
  for (const { id, live, manifest } of tables.deploymentRows())
    if ((live > 0 || current.has(id)) && unprotectedSdkWarnings(tables, manifest).length > 0)
      yield `Deployment ${id} uses ${manifest.sdk}, which records no commits. Its transactions from the lost period commit again unless they use deduplicate. Check the database for duplicates`;
}

function* featuresOf(tables: Tables): Generator<Feature> {
  const deployments = tables.deploymentRows();
  if (deployments.some(({ url }) => !url.startsWith(IN_PROCESS_SCHEME))) yield "deployments";
  if (tables.services.size > 0) yield* ["promises", "cancellations"] as const;
  if ([...tables.services.values()].some(({ manifest }) => manifest.kind === "object")) yield "state";
  if (tables.schedules.totals.schedules > 0) yield "schedules";
  if (SUBSCRIPTION_DOCUMENTS.names(tables).length > 0) yield "kafka";
  if (hasUsedOutbox(tables)) yield "outbox";
}

function checkTexts(hasWindow: boolean) {
  return {
    calls:
      "Calls and events from that period are lost. Send them again with their idempotency keys. Steps recorded in that period run again.",
    transactions: hasWindow
      ? "If handlers use SQL transactions with SDK 0.7 or later, a lost commit is reused when the work is the same. If it differs, the invocation pauses with a question: run holdfast incidents."
      : "If handlers use SQL transactions, those without deduplicate commit again. Check the database for duplicates, and set backup.restoreWindow for the next restore.",
    state:
      "The state of objects is that of the backup, but your database is newer. Check the balances and counters that handlers keep in state, because other work can use them again.",
    outbox: hasWindow
      ? "Outbox rows from that period start again. Check holdfast health for rows that are rejected or still claimed."
      : "Invocations that outbox rows started in that period are lost, unless outbox.retention covers it. Check holdfast health for rows that are still claimed.",
    kafka:
      "Kafka subscriptions read again from their stored positions, so check that the topics still have those records. Create later subscriptions again with auto.offset.reset=earliest and a new group.",
    schedules:
      "Schedules treat the period as an outage, so their most recent occurrences run again. Repeat later changes and pauses of schedules.",
    deployments:
      "Register the deployments from that period again. Until then, work runs on the releases that they replaced, so stop those before the server starts or is activated (docs/operations/backup.md#activate-the-data). Afterward, check that draining deployments run: holdfast deployments list.",
    promises:
      "Promises, awakeables and signals from that period are lost, and their invocations wait again. Give each the same answer as before.",
    cancellations:
      "Invocations that were cancelled, killed, paused or purged in that period are back. Repeat those actions.",
  };
}
