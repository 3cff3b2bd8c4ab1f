/** All views, in the order in which the documentation lists them. */

import type { SqlView } from "../view.ts";
import { auditView } from "./audit-view.ts";
import { sysDeploymentSqlView, serviceSqlView } from "./deployment-views.ts";
import { invocationStateView, invocationStatusSqlView, sysInvocationSqlView } from "./invocation-views.ts";
import { sysJournalEventsSqlView, journalView } from "./journal-views.ts";
import { limitBucketSqlView, sysRulesSqlView } from "./limit-views.ts";
import { inboxView, keyedServiceStatusView, sysLocksSqlView } from "./lock-views.ts";
import { promiseSqlView, stateView } from "./object-views.ts";
import { retainedDataView } from "./retained-data-view.ts";
import { vqueueViews } from "./vqueue-views.ts";

export const sqlViews: readonly SqlView[] = [
  sysInvocationSqlView,
  invocationStatusSqlView,
  invocationStateView,
  journalView,
  sysJournalEventsSqlView,
  stateView,
  inboxView,
  keyedServiceStatusView,
  sysLocksSqlView,
  promiseSqlView,
  sysDeploymentSqlView,
  serviceSqlView,
  sysRulesSqlView,
  limitBucketSqlView,
  auditView,
  retainedDataView,
  ...vqueueViews,
];

const SAME_EVERYWHERE: ReadonlySet<SqlView> = new Set([
  sysDeploymentSqlView,
  serviceSqlView,
  sysRulesSqlView,
  ...vqueueViews,
]);

/** The views in which each partition has its own rows. */
export const partitionedViews: readonly SqlView[] = sqlViews.filter((view) => !SAME_EVERYWHERE.has(view));
