/** The names of the admin API that the package exports. */
export type {
  BulkProgress,
  BulkRequest,
  InvocationActionResponse,
  InputChange,
  RestartChoices,
  RestartPlan,
  RestartQuestion,
  RestartStepCount,
  RestartStep,
} from "./admin/actions.ts";
export type {
  DeploymentInfo,
  DeploymentReachability,
  HandlerInfo,
  RegisterDeploymentRequest,
  RegisterDeploymentResponse,
  ServiceChange,
  ServiceInfo,
  TransportKind,
} from "./admin/deployments.ts";
export type {
  CheckTriggersRequest,
  CheckTriggersResponse,
  TriggerChange,
  TriggerKind,
} from "./admin/triggers.ts";
export { formerTriggerName, TRIGGER_KIND_LABELS, triggerWarnings } from "./admin/triggers.ts";
export type {
  BlockedBy,
  Blocker,
  DecisionInfo,
  FailureInfo,
  InvocationDetail,
  InvocationEvent,
  InvocationReason,
  InvocationSummary,
  InvokedBy,
  JournalEntryInfo,
  OpenDecision,
  StepOutput,
  ValuePreview,
  WaitInfo,
} from "./admin/invocations.ts";
export type {
  LimitRuleInfo,
  LimitRuleRequest,
  LimitRuleUse,
  PauseRequest,
  ResumeResponse,
} from "./admin/limit-rules.ts";
export {
  SERIES_KINDS,
  type HistoryFilter,
  type HistoryInfo,
  type HistoryPoint,
  type HistoryQuantiles,
  type HistorySeries,
  type ReleaseMarker,
  type SeriesKind,
} from "./admin/metrics-history.ts";
export type { CallTree, CallTreeNode, CallTreeOptions } from "./admin/call-tree.ts";
export type { ServerCounts } from "./admin/server-counts.ts";
export { SEARCH_LENGTH_MAX, type SearchResult, type SearchResults } from "./admin/search.ts";
export type { Page } from "./admin/pagination.ts";
export type { QueryRequest, QueryResponse, QueryValue } from "./admin/query.ts";
export type {
  ClusterInfo,
  ClusterPartitionInfo,
  ClusterServerInfo,
  ConfigEntryInfo,
  DataUsage,
  HealthInfo,
  LimitInfo,
  PartitionInfo,
  VersionInfo,
} from "./admin/server.ts";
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
  STREAMS_PER_DELETE_MAX,
  type DeleteStreamsRequest,
  type DeleteStreamsResponse,
  type ListFilter,
  type ListInfo,
  type ListItem,
  type StreamFilter,
  type StreamInfo,
} from "./admin/streams.ts";
export {
  JOURNAL_EXPORT_END,
  checkGroupName,
  CheckReportBuilder,
  type CheckedInvocation,
  type CheckGroup,
  type CheckReport,
  type CheckRequest,
  isReplacedSchedule,
  type JournalExportLine,
  type JournalExportOptions,
  TagCounter,
} from "./admin/compatibility-check.ts";
export type { ReleaseCause, ReleaseHealth, ReleaseHistory, ReleaseInfo } from "./admin/releases.ts";
export {
  formatCheckHeadline,
  formatCheckCaveats,
  formatCheckGroup,
  hasVerdicts,
  formatScheduleFinding,
  withoutOtherServices,
} from "./admin/compatibility-text.ts";
export {
  rollbackSourceRelease,
  rollbackWarnings,
  describeRollbackFailures,
  describeRollback,
  countUncheckable,
  type RollBack,
  type RollBackRequest,
} from "./admin/rollback.ts";
export {
  mayAffectInFlight,
  formatSinceUsage,
  describeTakeover,
  UNSERVED_CAUSES,
  unservedHeadline,
  type SinceName,
  type UnservedCause,
} from "./admin/code-versions.ts";
export {
  SCHEDULE_STATUSES,
  type BackfillRequest,
  type BackfillResponse,
  type ScheduleCreation,
  type ScheduleFilter,
  type ScheduleInfo,
  type Schedules,
  type ScheduleTarget,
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
export { formatPause } from "./admin/limit-rules.ts";
export {
  acknowledgementText,
  incidentClosureReason,
  INCIDENT_KINDS,
  INCIDENT_SEVERITIES,
  incidentCountsText,
  needsAttention,
  formatIncidentPeriod,
  formatIncidentTime,
  localizeTimes,
  type AffectedTag,
  type AcknowledgeRequest,
  type Incident,
  type IncidentAcknowledgement,
  type IncidentCounts,
  type IncidentAction,
  type IncidentKind,
  type IncidentReport,
  type IncidentSeverity,
} from "./admin/incidents.ts";
export type {
  DeletedEvents,
  DeleteEventsRequest,
  EventFilter,
  EventInfo,
  EventSelection,
  RedeliveredEvents,
  RedeliverEventsRequest,
} from "./admin/events.ts";
export { INCIDENT_EVENT_KINDS, type IncidentDetail, type IncidentEvent } from "./admin/incident-timeline.ts";
export type {
  DeletedSubscription,
  KafkaClusterInfo,
  KafkaProperties,
  RecordFailure,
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
export { bulkRetryActions, type FailureGroupInfo, type FailureReport } from "./failure-report.ts";
export {
  OPEN_STATUSES,
  TAG_GROUP_PREFIX,
  COUNT_GROUP_FIELDS,
  INVOCATION_FILTERS,
  WAIT_REASONS,
  INVOCATION_SORTS,
  INVOCATION_STATUSES,
  SORT_DIRECTIONS,
  type CountedBy,
  type FilterInfo,
  type FilterKind,
  type FilterName,
  type InvocationCount,
  type InvocationCounts,
  type InvocationFilter,
  type InvocationSort,
  type InvocationStatus,
  type SortDirection,
  type WaitReason,
  defaultSortDirection,
} from "./invocation-filter.ts";
export { REASON_HEADER, REASON_LENGTH_MAX, type AuditEntry, type AuditFilter } from "./audit.ts";
export { auditActionText } from "./audit-text.ts";
export type { RestartQuestionCount } from "./admin/actions.ts";
export {
  describeRestartAnswer,
  groupQuestions,
  REREAD_STATE_HELP,
  readRestartQuestions,
  type RestartAnswer,
} from "./restart-questions.ts";
