// The names that other parts of the server import from `base`.

export {
  andThen,
  BODY_QUEUE_SETTING_NAME,
  BodyTaskDispatcher,
  catchErrors,
  type MaybePromise,
} from "./bodies/body-task-dispatcher.ts";
export {
  validationCost,
  inputDigestOptions,
  type PreparedCallInput,
  SCHEMA_VALIDATION_COST_FACTOR,
  type BodyValidationOptions,
} from "./bodies/call-input.ts";
export type { TaskBody } from "./http/chunked-body.ts";
export { SDK_METADATA_PREFIX } from "./bodies/failure-response.ts";
export { type InputCheckSpec, checkEncodedInput, checkInput } from "./bodies/input-check.ts";
export {
  type InspectedUserJson,
  type JsonBodyStats,
  parseInspectedJsonBody,
  REQUEST_JSON_VALUES_MAX,
  toEncodedValue,
} from "./bodies/json-inspection.ts";
export { packPromiseResults, type PromiseResponseKind } from "./bodies/promise-response.ts";
export {
  eachStateEdit,
  RAW_STATE_JSON_KEY,
  type RestateStateChange,
  STATE_VERSION_MAX,
  type ParsedStateChange,
} from "./bodies/state-edit-parser.ts";
export type { ByteSocket } from "./byte-socket.ts";
export { type Clock, systemClock, EPOCH_MS_MAX, toIso } from "./clock.ts";
export { configError } from "./config-error.ts";
export { diskSpace, type DiskSpace, type DiskUsage, readDiskUsage, diskUsageSync } from "./disk-usage.ts";
export { isConnectionHeader, normalizeHeaders, trimHeaderValue, toHttp2Headers } from "./header-names.ts";
export {
  type OriginRules,
  allowedHosts,
  HOST_PORT_PATTERN,
  verifyOrigin,
  isLoopbackAddress,
  isOriginAllowed,
  rejectCsrfPost,
} from "./http/host-origin-rules.ts";
export {
  type BufferedResponse,
  type PeerForwardingInfo,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  newRequestId,
} from "./http/http-messages.ts";
export {
  HttpServer,
  type HttpServerOptions,
  listenerUrl,
  OVERFLOW_CONNECTIONS_MAX,
  overflowConnectionsMax,
} from "./http/http-server.ts";
export {
  anyValueField,
  asBoolean,
  asCount,
  type FieldParser,
  asTimestamp,
  invalidRequest,
  looseObjectOf,
  arrayOf,
  oneOf,
  parseBody,
  type ParsedFields,
  readFields,
  recordOf,
  rejectLargeNumbers,
  required,
  asStorableJson,
  text,
} from "./http/json-request.ts";
export { OpenSockets } from "./http/open-sockets.ts";
export { FastPathResponse } from "./http/fast-path-response.ts";
export { HttpStartupGate, type HealthProbes } from "./http/readiness-gate.ts";
export { ReceiveBudget } from "./http/receive-budget.ts";
export { ReloadingCertificate } from "./http/reloading-certificate.ts";
export { type BodyLimit, readBody } from "./http/request-body.ts";
export {
  isEventStreamRequest,
  pathNotFound,
  parseUrlPath,
  splitAbsoluteTarget,
} from "./http/request-path.ts";
export {
  type RawHeaders,
  RETRY_AFTER_S,
  sendBytes,
  sendEmpty,
  sendError,
  sendJson,
  sendJsonText,
  sendProblem,
} from "./http/response.ts";
export { toOpenApiPath, noRouteError, type PathParams, type RouteMatch, Router } from "./http/router.ts";
export {
  headerFilter,
  type HeaderFilter,
  isCredentialHeader,
  isReservedHeader,
  SECRET_HEADER_PATTERNS,
} from "./http/stored-headers.ts";
export type { ServerTlsOptions } from "./http/tls-terminator.ts";
export { isCertainlyJson } from "./json-scan.ts";
export { logTo, stderrLogStream } from "./logging/line-writer.ts";
export { LOG_LEVELS, type LogLevel, type LogLine, truncateForLog } from "./logging/log-line.ts";
export { UNSUPPRESSED_LOG_GROUP, ServerLog } from "./logging/server-log.ts";
export {
  type HistogramBins,
  DurationBuckets,
  mergeBuckets,
  bucketPercentile,
} from "./metrics/duration-buckets.ts";
export {
  FAILED_UNDOS_MAX,
  type HandlerFailedUndos,
  skippedUndoCause,
  skippedUndoSteps,
  type UndoProblem,
} from "./metrics/failed-undos.ts";
export {
  describeFailure,
  failureRecordKey,
  failureKindOf,
  type FailureSummary,
  mostRedundantFailure,
  summarizeUnreceivedFailure,
} from "./metrics/failure-summary.ts";
export {
  type AttemptOutcomeLabel,
  type HandlerMeter,
  HandlerMeters,
  hasExpiredInQueue,
  OVERFLOW_LABEL,
  waitStartedAt,
} from "./metrics/handler-meters.ts";
export { DELAY_BUCKETS_MS, Histogram, WAIT_BUCKETS_MS } from "./metrics/histogram.ts";
export { type DurationSeries, LatestDurations } from "./metrics/latest-durations.ts";
export {
  METRICS_CONTENT_TYPE,
  type MetricsFormat,
  negotiateMetricsFormat,
  formatMetrics,
} from "./metrics/metrics-text.ts";
export { EventLoopLagMeter } from "./metrics/process-meter.ts";
export { ALL_HANDLERS, type RejectedBody } from "./metrics/rejected-requests.ts";
export { HttpStatusCounter } from "./metrics/request-meter.ts";
export { type MetricSample, toSample } from "./metrics/metric-families.ts";
export { type WebhookRejectionCounts, WebhookRejections } from "./metrics/webhook-rejections.ts";
export { EXIT_SOFTWARE_ERROR, keepProcessAlive } from "./process-lifecycle.ts";
export { serialQueue } from "./serial-queue.ts";
export type { ServerProblem } from "./server-problem.ts";
export { shape, type ShapeCheck, DocumentCodec } from "./document-codec.ts";
export { tryDecodeUtf8, exceededJsonLimit, jsonLimitReason } from "./strict-json.ts";
export {
  DETAIL_TEXT_MAX,
  LIST_TEXT_LENGTH_MAX,
  PAGE_BYTES_MAX,
  truncateForDetail,
  truncateForList,
  truncatePairs,
} from "./truncation.ts";
export { TEST_RETENTION_INTERVAL_MS, TEST_START_TIME, TestClock, VirtualClock } from "./virtual-clock.ts";
export { recipientsTakeLargeNumbers, sdkTakesLargeNumbers } from "./large-number-support.ts";
