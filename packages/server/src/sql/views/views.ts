/** All views, in the order in which the documentation lists them. */

import type { SqlView } from "../view.ts";
import { auditView } from "./audit-view.ts";
import { deploymentView, serviceView } from "./deployment-views.ts";
import { invocationStateView, invocationStatusView, invocationView } from "./invocation-views.ts";
import { journalEventView, journalView } from "./journal-views.ts";
import { limitBucketView, limitRuleView } from "./limit-views.ts";
import { inboxView, keyedServiceStatusView, lockView } from "./lock-views.ts";
import { promiseView, stateView } from "./object-views.ts";
import { vqueueViews } from "./vqueue-views.ts";

export const views: readonly SqlView[] = [
  invocationView,
  invocationStatusView,
  invocationStateView,
  journalView,
  journalEventView,
  stateView,
  inboxView,
  keyedServiceStatusView,
  lockView,
  promiseView,
  deploymentView,
  serviceView,
  limitRuleView,
  limitBucketView,
  auditView,
  ...vqueueViews,
];

const SAME_EVERYWHERE: ReadonlySet<SqlView> = new Set([
  deploymentView,
  serviceView,
  limitRuleView,
  ...vqueueViews,
]);

/** The views in which each partition has its own rows. */
export const partitionedViews: readonly SqlView[] = views.filter((view) => !SAME_EVERYWHERE.has(view));
