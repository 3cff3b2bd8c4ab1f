/** The types and formats that separately deployed programs must agree on. */

export { INCOMPATIBLE_CODE, JOURNAL_MISMATCH, PROTOCOL_VIOLATION } from "./attempt-error-codes.ts";
export { countNoun, formatNumber, pluralize } from "./pluralize.ts";
export { formatExecutionCount, invocationStatusNote } from "./invocation-text.ts";
export { commandIdentity, isInheritedEffect, payloadIdentity, commandPayload } from "./command-identity.ts";
export { hash32 } from "./hash32.ts";
export type { InheritedCommand } from "./inherited-commands.ts";
export { ALL_STEPS, stepKey, StepKeys, type InheritedStepKeys } from "./step-idempotency-keys.ts";
export {
  STEP_ABORTED_KEY,
  hasRecordedOutcome,
  isTransactionTicketUsed,
  STEP_OUTCOME_KEY,
  outcomeOfFailure,
  formatStepOutcome,
  SKIPPED_UNDO_KEY,
  readSkippedUndos,
  TICKET_USED,
  TICKET_USED_CODE,
  wasStepAborted,
  MANUAL_STEP_OUTCOMES,
  type FailedStepOutcome,
  type ManualStepOutcome,
  type StepOutcome,
} from "./step-outcome.ts";
export {
  CLOCK_STEP,
  isUndoStep,
  stepKeyName,
  stepRole,
  TICKET_PREFIX,
  UNDO_PREFIX,
  UNDO_TICKET_PREFIX,
  type StepRole,
} from "./step-role.ts";
export {
  type AttachInvocationCommand,
  attemptError,
  type AwaitingMessage,
  type AwaitingSet,
  awakeableNoteKey,
  type CallCommand,
  CANCEL_SIGNAL,
  type ClearStateCommand,
  type Command,
  type CommandMeta,
  type CompleteAwakeableCommand,
  type CompletePromiseCommand,
  type CompletionNotification,
  type CompletionType,
  type EarlySuspension,
  endsAttempt,
  type EngineMessage,
  ErrorBehavior,
  type ErrorMessage,
  type Failure,
  FIRST_AWAKEABLE_SIGNAL,
  type FlowControl,
  type GetInvocationOutputCommand,
  type GetLazyStateCommand,
  type GetLazyStateKeysCommand,
  type GetPromiseCommand,
  type Header,
  INPUT_REJECTED,
  type InputCommand,
  type InvocationTarget,
  isCommandType,
  isNotificationType,
  type JournalMessage,
  type ReplayLookAhead,
  mayHaveCodeChanged,
  type Message,
  MessageType,
  type Notification,
  type NotificationResult,
  type OneWayCallCommand,
  type OutputCommand,
  parseSinceName,
  type PeekPromiseCommand,
  type ProposeRunCompletionMessage,
  type ProposeSchemaNoteMessage,
  type RescheduleCommand,
  type Result,
  type RunAckMessage,
  type RunAttemptFailedMessage,
  type RunCommand,
  SCHEMA_SIGNAL,
  type SchemaFingerprints,
  type SchemaNote,
  type SdkMessage,
  type SendSignalCommand,
  type SetStateCommand,
  type SignalNotification,
  sinceSubject,
  type SleepCommand,
  type StartMessage,
  STEP_START_NOTE_PREFIX,
  stepStartNoteKey,
  type SuspensionFlags,
  type SuspensionMessage,
} from "./message.ts";
export type {
  AnyHandlerRef,
  ArgsOf,
  HandlerRef,
  OutputOfRef,
  AnyWorkflowRef,
  PayloadOf,
  PromiseNames,
  SubmitArgs,
  WorkflowRef,
} from "./handler-ref.ts";
export {
  ABORT_REASON_SHUTDOWN,
  ABORT_REASON_KILLED,
  ABORT_REASON_TIMEOUT,
  DEV_MODE_OPTION,
  ENDPOINT_FACTORY,
  type EndpointClock,
  type EndpointHost,
  type EngineSessionPort,
  formatLogLine,
  type HandlerEndpoint,
  type LogEntry,
  type LogSink,
  type SdkSessionPort,
  type Servable,
} from "./endpoint.ts";
export type { AttemptTraceContext } from "./trace-context-codec.ts";
export type { AttemptInfo, AttemptOutcome, Interceptor, StepInfo } from "./interceptor.ts";
export {
  type EndpointManifest,
  type OnFailureTarget,
  FRAMES_MEDIA_TYPE,
  type HandlerKind,
  type HandlerManifest,
  type InputRule,
  INSTANCE_HEADER,
  isRestateEndpoint,
  LEADER_TERM_HEADER,
  MANIFEST_MEDIA_TYPE,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  type OutputRule,
  type RestateEndpoint,
  type ServerSideSchema,
  type ServerSideSchemas,
  type ServiceKind,
  type ServiceManifest,
} from "./manifest.ts";
export {
  HANDLER_DURATIONS,
  mapDurationOptions,
  mapFlagOptions,
  FLAG_OPTIONS,
  formatHandlerDurations,
  type HandlerDurations,
  type HandlerFlags,
  type HandlerOptions,
  type RetryPolicy,
  type Versioning,
} from "./handler-options.ts";

export {
  PARTITION_KEY_BYTES,
  RAW_INVOCATION_ID_BYTES,
  deterministicUuid,
  formatAwakeableId,
  formatDeploymentId,
  formatInvocationId,
  newRawInvocationId,
  newUlid,
  parseAwakeableId,
  parseDeploymentId,
  parseInvocationId,
  hashPartitionKey,
  deriveRawInvocationId,
  type AwakeableId,
} from "./ids.ts";
export { decodeBase64, decodeBase64Url, encodeBase64, encodeBase64Url } from "./base64url.ts";

export {
  decodeJournalMessage,
  decodeMessage,
  encodeMessage,
  encodeRestateStart,
  getCompletionId,
  getCompletionIds,
  messageTypeName,
  tryDecodeEntry,
} from "./message-codec.ts";
export { getCompletionType } from "./notification-codec.ts";
export { commandDifference, type CommandDifference } from "./command-comparison.ts";
export {
  findLimitKeyViolation,
  LIMIT_KEY_ERROR_TEXTS,
  flowControlProblem,
  type LimitKeyViolation,
  formatPattern,
  HANDLER_RULE_PREFIX,
  limitPatternProblem,
  normalizeLimitPattern,
  pickFlowControl,
  serviceOfRule,
} from "./flow-control.ts";
export { ProtobufWriter } from "./protobuf-writer.ts";
export { readRestateFuture, readRestateSuspension } from "./restate-future.ts";
export { ProtocolError, type ProtocolErrorReason } from "./protocol-error.ts";
export {
  decodeAtWorkFrame,
  decodeCloseReason,
  decodeCredit,
  type Frame,
  FRAME_BODY_BYTES_MAX,
  FrameDecoder,
  type FrameSink,
  FrameType,
  FrameWriter,
  INITIAL_SESSION_CREDIT_BYTES,
} from "./frame.ts";

export {
  KEY_EXCHANGE_HEADER,
  channelHkdfInfo,
  CLOCK_SKEW_MS_MAX,
  EMPTY_BODY_HASH,
  formatPublicKey,
  formatSignature,
  parsePublicKey,
  parseSignature,
  CHANNEL_HEADER_BYTES,
  CHANNEL_PAYLOAD_BYTES_MAX,
  AUTH_TAG_BYTES,
  SIGNATURE_HEADER,
  SIGNATURE_LIFETIME_MS,
  stringToSign,
  type SignatureClaims,
  type SignedRequest,
} from "./request-signature.ts";

export {
  HANDLER_NAME_PATTERN,
  HEADER_NAME_PATTERN,
  isReservedName,
  SERVICE_NAME_PATTERN,
} from "./name-patterns.ts";
export { decodeValue } from "./value-decoder.ts";
export { encodeValue } from "./value-encoder.ts";
export { nearestErrorClass, registeredErrorClass, registerErrorClass } from "./error-class-registry.ts";
export { UnstorableValueError, ValueDecodeError } from "./value-error.ts";
export { MarkedError, brandErrorClasses } from "./branded-error.ts";
export { isStoredBytes, toRawBytes, requireRawBytes } from "./raw-input.ts";
export {
  isWebhookDeliveryId,
  isSafeContentType,
  isVerificationResponse,
  RECEIVED_AT_HEADER,
  WEBHOOK_URL_HEADER,
  parseWebhookVerdict,
  encodeWebhookVerdict,
  toWebhookVerdict,
  WEBHOOK_VERIFIED_HEADER,
  WEBHOOK_VERIFY_SUFFIX,
  type Verification,
} from "./webhook-verification.ts";
export { toLegacyEncoding } from "./value-type-markers.ts";
export { VALUE_TYPE_TAGS } from "./value-type-tags.ts";
export { QUERY_EXAMPLES } from "./query-examples.ts";
export { toCsv, formatQueryValue, rowsAsObjects } from "./query-result-format.ts";
export { CHANGE_FEED_HEARTBEAT_MS, type ChangeFeedLine } from "./change-feed.ts";
export { errorCauses, errorMessage, describeError, withCauses } from "./error-causes.ts";
export { bareFailureMessage, stripStepPrefix, maskMessageValues } from "./failure-text.ts";
export {
  attemptPeriods,
  TIME_SPENT_LABELS,
  BREAKDOWN_ENTRIES_MAX,
  type TimeSpentKind,
  timeSpent,
} from "./time-breakdown.ts";
export { explainTlsError } from "./tls-errors.ts";
export { formatBytes } from "./format-bytes.ts";
export { formatSetting } from "./format-setting.ts";
export { capitalize, toSingleLine, truncateText, escapeLine, escapeLines } from "./format-text.ts";
export {
  DAY,
  HOUR,
  MINUTE,
  SECOND,
  durationAmbiguity,
  formatDuration,
  parseDuration,
  parseStoredDuration,
  type Duration,
} from "./duration.ts";
export { parseInstant } from "./parse-instant.ts";
export { decodeTextFile } from "./decode-text-file.ts";

export { errorCatalogue, type ErrorCode, type ErrorSource } from "./error-catalogue.ts";
export {
  errorDocsLink,
  HoldfastError,
  isErrorCode,
  problemJson,
  type ProblemJson,
  reasonText,
  stringifyRequest,
} from "./errors.ts";

export {
  type CompletionResponse,
  IngressHeader,
  type IngressHealth,
  type LookupResponse,
  type PromiseState,
  type WebhookQueuedResponse,
  type SendResponse,
  type SettlePromiseResponse,
} from "./ingress.ts";
export {
  ACTION_NAMES,
  type ActionField,
  type ActionFieldKinds,
  actionFields,
  actionInfo,
  type ActionButtonSpec,
  type ActionValueTypes,
  type InvocationAction,
  type InvocationActionRequest,
} from "./admin/invocation-actions.ts";
export { isRole, roleCovers, ROLES, type Identity, type Role } from "./roles.ts";
export {
  comparableNumber,
  isExactNumber,
  isJsonObject,
  isSameJson,
  needsExactParsing,
  oversizedNumbers,
  parseExactJson,
  stringifyExactJson,
} from "./exact-json.ts";
export { findLossyInteger, precisionLossMessage } from "./json-precision-loss.ts";
export {
  type ComparedStepOutcome,
  type ComparedStep,
  compareRuns,
  stepDifferenceText,
} from "./run-comparison.ts";
export { HighChurnMap } from "./high-churn-map.ts";
export { redactAddress, redactAddresses } from "./redact-address.ts";
export {
  formatJsonPath,
  formatTagFilter,
  parseTagFilter,
  tagColumns,
  hasTags,
  isTagValue,
  JSON_PATH_RULE,
  parseJsonPath,
  splitTag,
  TAG_LENGTH_MAX,
  TAG_NAME_PATTERN,
  TAG_NAME_RULE,
  getTag,
  TAGS_MAX,
  formatTags,
  type JsonPath,
  type TagInfo,
  type TagPath,
  type Tags,
  type TagValues,
} from "./tags.ts";
export { ACCEPTS_RELEASE_HEADER, isReleaseName, RELEASE_NAME_RULE, releaseId } from "./release-name.ts";
export {
  finalVerdict,
  GUARD_ERROR_HINT,
  MISSING_EVENTS_FINDING,
  needsReplayBaseline,
  SCHEMA_FIX_HINT,
  removedWaitFinding,
  type ReplayBaseline,
  toReplayBaseline,
} from "./replay-check-baseline.ts";
export type { LookAheadFailure, LookAheadResult } from "./replay-look-ahead-result.ts";
export {
  EVENT_LOOKUP_ROUNDS_MAX,
  type EventLookup,
  type EventWaitQuery,
  eventQueryKey,
  isEventQuery,
  type ListTail,
  toEventQuery,
} from "./replay-look-ahead-data.ts";
export {
  COMPATIBLE,
  missingHandlerFinding,
  isUncheckable,
  runReplayCheck,
  noResponseFinding,
  REPLAY_VERDICT_CODE,
  parseReplayVerdict,
  encodeReplayVerdict,
  verdictOfManifest,
  type ReplayFinding,
  type ReplayCheckSubject,
  type Verdict,
} from "./replay-check-verdict.ts";
export { usesStrictCancellation, STRICT_CANCEL_UNSUPPORTED } from "./strict-cancellation.ts";
export {
  type DeclaredSchedule,
  declaredScheduleName,
  type Overlap,
  OVERLAP_POLICIES,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_HEADER,
  type ScheduleFields,
  scheduleJson,
  type ScheduleOptions,
  type ScheduleSettings,
} from "./schedules.ts";
export {
  scheduleStatusText,
  scheduleOutcomeText,
  scheduleTargetText,
  scheduleTimingText,
} from "./schedule-text.ts";
export {
  CONCURRENCY_MAX,
  isUnlimited,
  formatRate,
  readRuleLimits,
  normalizeLimitRule,
  toRuleOptions,
  formatLimitRule,
  type LimitRuleOptions,
  type Rate,
  type RuleLimits,
} from "./limit-rule.ts";
export {
  PRIORITY_STEP_MS,
  queueingToOptions,
  formatQueueing,
  readQueueOptions,
  parseQueueing,
  type Queueing,
  type QueueOptions,
} from "./queue-options.ts";
export { shellQuote } from "./shell-quote.ts";
export {
  EVENT_BATCH_SIZE_MAX,
  type EventBatchRule,
  EVENT_BYTES_MAX,
  EVENT_NAME_PATTERN,
  EVENT_NAME_RULE,
  type EventHeader,
  eventValidationError,
  type EventRef,
  EVENTS_HEADER,
  expiredEventFailure,
  expiredEventPosition,
  type InvalidEvent,
  joinEventBatch,
  splitEventBatch,
} from "./events.ts";
export {
  decodeListRange,
  decodeReceivedEvent,
  encodeListRange,
  encodeReceivedEvent,
} from "./extension-codec.ts";
export {
  ExtensionType,
  type AppendListCommand,
  type EmitEventCommand,
  type ExtensionCommand,
  type ListRange,
  type ReadListCommand,
  type CancelCallsCommand,
  type EndCallsCommand,
  type RequestEventCommand,
  type StepOutputMessage,
  type StreamWrite,
  type WriteStreamCommand,
} from "./extension-messages.ts";
export {
  STREAM_BYTES_MAX,
  STREAM_END_ID,
  STREAM_ITEM_BYTES_MAX,
  STREAM_RETENTION_MS_MIN,
  streamNameProblem,
  type StreamEvent,
  type StreamName,
  type StreamOutcome,
} from "./streams.ts";
export {
  decodeStreamEvent,
  STREAM_HEARTBEAT_MS,
  StreamItems,
  type AbortSignalLike,
  type CancelStreamOptions,
  type CancelStreamResponse,
  type ReadStreamOptions,
  type StreamCodec,
  type StreamTokenOptions,
  type StreamTokenResponse,
  type StreamTokenSource,
} from "./stream-api.ts";
export {
  encodeEvent,
  EVENTS_PER_EMIT_MAX,
  requireEventListLength,
  invalidEvent,
  requireValidEvent,
  throwEventListError,
  validateEventPayload,
  type EmitResponse,
  type EmitResult,
  type EncodedEvent,
  type EventCodec,
  type EventList,
  type EventToSend,
  type SendEventOptions,
  type StartedHandler,
} from "./event-api.ts";
export * from "./admin-exports.ts";
export {
  CANCEL_STREAM_OPTIONS,
  durationOption,
  EVENT_OPTIONS,
  FLOW_CONTROL_OPTIONS,
  headersOption,
  idempotencyKeyOption,
  READ_STREAM_OPTIONS,
  readFlowOptions,
  STREAM_TOKEN_OPTIONS,
  warnOfWorkflowReplace,
} from "./client-options.ts";
export {
  describeNumberRule,
  formatInvalidValue,
  isUnlimitedTime,
  limitOption,
  readNumber,
  UNLIMITED,
  type NumberRule,
} from "./number-option.ts";
export { ACTION_HELP } from "./admin/action-help.ts";
export { closestName } from "./closest-name.ts";
export { stringifyFiniteJson } from "./finite-json.ts";
export { isFirstWarning, warnOfUnknownOptions, type OptionNames } from "./unknown-options.ts";
export {
  ABANDONED_STEP_KEY,
  readAbandonedSteps,
  CANCEL_REASON_KEY,
  readCancelReason,
  detectKillOrCancel,
  toStopDetails,
  type StopDetails,
  type CancellationRule,
  type CancelReason,
} from "./cancellation.ts";
export { FAILURE_HEADER, failureHandlerProblem, type FailureHeader } from "./failure-handler.ts";
export { ACCEPTS_OPTIONS_HEADER, NEGOTIATED_OPTIONS } from "./negotiated-options.ts";
export { activeSchedules, FORMER_NAMES_MAX, hasRenamedSubscriber, dedupeRenamed } from "./renames.ts";

export { concatBytes, isSameBytes, toHex } from "./bytes.ts";
