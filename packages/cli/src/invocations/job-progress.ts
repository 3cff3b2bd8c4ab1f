import type { BulkProgress } from "@holdfast/protocol";

/** Formats a job's progress, such as "412 of 500 done, 3 failed". Includes the reason if the job stopped early. */
export function formatJobProgress(job: BulkProgress): string {
  const { matched, done, failedCount, leftOutCount, finished, stopped } = job;
  const parts = [
    `${done} of ${matched} done`,
    ...(failedCount === 0 ? [] : [`${failedCount} failed`]),
    ...(leftOutCount === 0 ? [] : [`${leftOutCount} skipped`]),
    ...(finished ? [] : ["in progress"]),
    ...(stopped === undefined ? [] : [stopped]),
  ];
  return parts.join(", ");
}
