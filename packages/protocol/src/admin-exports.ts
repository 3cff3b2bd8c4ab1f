export type {
  BulkProgress,
  BulkRequest,
  RestartInputChange,
  InvocationActionResponse,
  RestartChoices,
  RestartPlan,
  RestartQuestion,
  RestartQuestionCount,
  RestartRow,
  RestartRowQuestion,
  RestartDeployment,
  RestartStep,
  RestartStepCount,
  RestartTable,
  RepairProgress,
} from "./admin/actions.ts";
export type {
  RepairAnswers,
  RepairGroup,
  RepairOmission,
  RepairQuestion,
  RepairReport,
  RepairRequest,
  RepairSelection,
  RepairWork,
} from "./admin/repair.ts";
export { repairArguments, selectionOfPlan } from "./repair-arguments.ts";
export type { DeclarationChange } from "./admin/declarations.ts";
export type {
  DeploymentInfo,
  HandlerInfo,
  RegisterDeploymentRequest,
  RegisterDeploymentResponse,
  ServiceChange,
  ServiceInfo,
  RetiredService,
  RetirementChange,
} from "./admin/deployments.ts";
export {
  type CheckTriggersRequest,
  type CheckTriggersResponse,
  formerTriggerName,
  TRIGGER_KIND_LABELS,
  formatStoppedTrigger,
  type TriggerChange,
  type DeclaredTrigger,
  type StoppedTrigger,
  type CallTriggerKind,
  triggerWarnings,
} from "./admin/triggers.ts";
export type {
  BlockedBy,
  Blocker,
  CommitQuestionInfo,
  LostCommitInfo,
  DecisionInfo,
  FailureInfo,
  InvocationDetail,
  InvocationEventInfo,
  WaitReasonInfo,
  InvocationSummary,
  InvokedBy,
  JournalEntryInfo,
  OpenDecision,
  StepOutput,
  ValuePreview,
  CallWaitInfo,
} from "./admin/invocations.ts";
export {
  formatPause,
  type LimitRuleInfo,
  type LimitRuleRequest,
  type LimitRuleUse,
  type PauseRequest,
  type ResumeResponse,
} from "./admin/limit-rules.ts";
export {
  METRIC_SERIES_KINDS,
  type MetricsFilter,
  type MetricsResponse,
  type MetricPoint,
  type LatencyQuantiles,
  type MetricSeries,
  type ReleaseMarker,
  type MetricSeriesKind,
} from "./admin/metrics-history.ts";
export type { CallTree, CallTreeNode, CallTreeOptions } from "./admin/call-tree.ts";
export type {
  ClusterInfo,
  ClusterMemberInfo,
  ClusterPartitionInfo,
  ClusterServerInfo,
  ActivationResult,
  PendingUpgrade,
  ConfigEntryInfo,
  StorageUsage,
  HealthInfo,
  LimitInfo,
  PartitionInfo,
  ServerCounts,
  VersionInfo,
} from "./admin/server.ts";
export { SEARCH_LENGTH_MAX, type SearchResult, type SearchResults } from "./admin/search.ts";
export type { Page } from "./admin/pagination.ts";
export type { QueryRequest, QueryResponse, SqlQueryValue } from "./admin/sql-query.ts";
export type {
  KeyQueue,
  ObjectInfo,
  ObjectList,
  PromiseInfo,
  StateChangeRequest,
  StateChangeResponse,
  StateInfo,
  StateKeyInfo,
} from "./admin/state.ts";
export {
  type DeleteStreamsResponse,
  type ListFilter,
  type ListInfo,
  type ListItem,
  type StreamFilter,
  type StreamInfo,
  STREAMS_PER_DELETE_MAX,
  type StreamEntriesPage,
  type StreamEntryInfo,
  type StreamItemPreview,
} from "./admin/streams.ts";
export {
  JOURNAL_EXPORT_END,
  findingGroupKey,
  VerdictAggregator,
  type CheckedInvocation,
  type IncompatibleGroup,
  type CompatibilityReport,
  type CompatibilityRequest,
  isScheduleNoLongerDeclared,
  type JournalExportLine,
  type JournalExportOptions,
  TagCounter,
} from "./admin/compatibility-check.ts";
export type { ReleaseSwitchCause, ReleaseHealth, ReleaseHistory, ReleaseInfo } from "./admin/releases.ts";
export {
  compatibilityHeadline,
  compatibilityCaveats,
  formatIncompatibleGroup,
  hasVerdicts,
  formatScheduleVerdict,
  withoutOtherServices,
} from "./admin/compatibility-text.ts";
export {
  rollbackSourceRelease,
  rollbackPlanWarnings,
  describeRollbackFailures,
  describeRollback,
  countUnknownVerdicts,
  type RollBack,
  type RollBackRequest,
} from "./admin/rollback.ts";
export {
  mayAffectInFlight,
  formatSinceNameUsage,
  describeInFlightImpact,
  UNSERVED_CAUSES,
  unservedHeadline,
  type SinceName,
  type UnservedCause,
} from "./admin/code-versions.ts";
export {
  type BackfillRequest,
  type BackfillResponse,
  SCHEDULE_STATUSES,
  type ScheduleFilter,
  type ScheduleInfo,
  type Schedules,
  type ScheduleTime,
} from "./admin/schedules.ts";
export {
  ALERT_FORMATS,
  type AlertFormat,
  type AlertTestReport,
  type AlertTestRequest,
  type AlertTestResponse,
  type AlertTestResult,
} from "./admin/alerts.ts";
export {
  describeFailureKind,
  type ExpectedFailure,
  type FailureKind,
  failureKindText,
} from "./admin/expected-failures.ts";
export {
  acknowledgementText,
  type AcknowledgeIncidentRequest,
  type IncidentTagValues,
  formatIncidentPeriod,
  formatIncidentTime,
  type Incident,
  INCIDENT_EVENT_KINDS,
  INCIDENT_KINDS,
  INCIDENT_SEVERITIES,
  type IncidentAction,
  incidentClosureReason,
  type IncidentCounts,
  incidentCountsText,
  type IncidentDetail,
  type IncidentEvent,
  type IncidentKind,
  type IncidentReport,
  type IncidentSeverity,
  localizeTimes,
  incidentNeedsAttention,
} from "./admin/incidents.ts";
export type {
  DeletedEvents,
  DeleteEventsRequest,
  EventFilter,
  EventInfo,
  EventSelection,
  EventSort,
  RedeliveredEvents,
  RedeliverEventsRequest,
} from "./admin/events.ts";
export type {
  DeletedSubscription,
  KafkaClusterInfo,
  KafkaProperties,
  KafkaRecordFailure,
  SubscriptionDetail,
  SubscriptionInfo,
  SubscriptionRequest,
  SubscriptionUpdate,
  Subscriptions,
} from "./admin/subscriptions.ts";
export {
  QUEUED_DELIVERY_STATUSES,
  type QueuedDelivery,
  type WebhookQueueChange,
  type WebhookQueueFilter,
} from "./admin/webhook-queue.ts";
export { bulkRetryRequests, type FailureGroupInfo, type FailureReport } from "./failure-report.ts";
export {
  OPEN_STATUSES,
  GROUP_BY_TAG_PREFIX,
  COUNT_GROUP_BY_FIELDS,
  INVOCATION_FILTERS,
  WAIT_REASONS,
  INVOCATION_SORTS,
  INVOCATION_STATUSES,
  SORT_DIRECTIONS,
  type CountedBy,
  type InvocationFilterSpec,
  type FilterType,
  type CallFilterName,
  type InvocationGroupCount,
  type InvocationCounts,
  type InvocationFilter,
  type InvocationSort,
  type InvocationStatus,
  type SortDirection,
  type WaitReason,
  defaultSortDirection,
} from "./invocation-filter.ts";
export { ADMIN_TOKEN_HEADER } from "./admin-token.ts";
export { AUDIT_REASON_HEADER, AUDIT_REASON_LENGTH_MAX, type AuditEntry, type AuditFilter } from "./audit.ts";
export { auditActionText } from "./text/audit-text.ts";
export {
  describeRestartAnswer,
  groupRestartQuestions,
  REREAD_STATE_HELP,
  readRestartQuestions,
  type RestartAnswer,
} from "./restart-questions.ts";
export {
  describeRestartActions,
  isRestartRowOpen,
  readRestartTable,
  RESTART_CHOICE_LISTS,
  RESTART_OUTCOME_LABELS,
  restartRowCount,
  restartRowKey,
  REUSED_KEY_WARNING,
  restartRowQuestions,
  RestartTableBuilder,
  restartTableOf,
  type RestartRowAction,
  type RestartRowOutcome,
} from "./restart-table.ts";
