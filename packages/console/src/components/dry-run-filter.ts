import type { BulkProgress, InvocationFilter } from "@holdfast/client";

/** Narrows a filter to the invocations that existed at its dry run, so that a confirmed action skips those created since. */
export function narrowToDryRun(
  filter: InvocationFilter,
  dryRun: Pick<BulkProgress, "startedAt"> | undefined,
): InvocationFilter {
  if (dryRun === undefined || filter.ids !== undefined) return filter;
  const afterDryRun = Date.parse(dryRun.startedAt) + 1;
  const before =
    filter.createdBefore === undefined
      ? afterDryRun
      : Math.min(afterDryRun, Date.parse(filter.createdBefore));
  return { ...filter, createdBefore: new Date(before).toISOString() };
}
