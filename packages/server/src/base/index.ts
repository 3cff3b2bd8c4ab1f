// The names that other parts of the server import from `base`.

export {
  andThen,
  BODY_QUEUE_LIMIT,
  BodyProcessor,
  catchErrors,
  type MaybePromise,
} from "./bodies/body-processor.ts";
export {
  validationCost,
  inputDigestOptions,
  type PreparedInput,
  SCHEMA_COST,
  type ValueCheck,
} from "./bodies/call-input.ts";
export { SDK_METADATA_PREFIX } from "./bodies/failure-response.ts";
export { type CheckedInput, checkEncoded, checkInput } from "./bodies/input-check.ts";
export {
  type EncodedValue,
  type JsonInspection,
  parseInspected,
  REQUEST_VALUES_MAX,
  toEncodedValue,
} from "./bodies/json-inspection.ts";
export { packPromiseResults, type PromiseReport } from "./bodies/promise-response.ts";
export {
  eachStateEdit,
  RAW_BYTES_FIELD,
  type RestateStateChange,
  STATE_VERSION_MAX,
  type StateChange,
} from "./bodies/state-edit-parser.ts";
export { BUILD_ID } from "./build-id.ts";
export type { ByteSocket } from "./byte-socket.ts";
export { type Clock, systemClock, TIME_MAX, toIso } from "./clock.ts";
export { configError } from "./config-error.ts";
export { diskSpace, type DiskSpace, type DiskUsage, readDiskUsage, usedBytesSync } from "./disk-usage.ts";
export { isConnectionHeader, normalizeHeaders, trimHeaderValue, withAuthority } from "./header-names.ts";
export {
  type AccessRules,
  allowedHosts,
  AUTHORITY_PATTERN,
  checkAccess,
  isLoopbackAddress,
  isOriginAllowed,
  rejectCsrfPost,
} from "./http/access-rules.ts";
export {
  type BufferedResponse,
  type ForwardingInfo,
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
  overflowConnections,
} from "./http/http-server.ts";
export {
  anyValue,
  boolean,
  count,
  type FieldParser,
  instant,
  invalidRequest,
  knownFields,
  list,
  oneOf,
  parseBody,
  type ParsedFields,
  readFields,
  record,
  rejectLargeNumbers,
  required,
  storableValue,
  text,
} from "./http/json-request.ts";
export { OpenSockets } from "./http/open-sockets.ts";
export { FastPathResponse } from "./http/fast-path-response.ts";
export { ReadinessGate, type HealthProbes } from "./http/readiness-gate.ts";
export { ReceiveBudget } from "./http/receive-budget.ts";
export { ReloadingCertificate } from "./http/reloading-certificate.ts";
export { type BodyLimit, readBody, releaseBody } from "./http/request-body.ts";
export { isEventStreamRequest, pathNotFound, readPath, splitTarget } from "./http/request-path.ts";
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
export { documentedPath, noRouteError, type PathParams, type RouteMatch, Router } from "./http/router.ts";
export {
  headerFilter,
  type HeaderFilter,
  isCredentialHeader,
  isReservedHeader,
  SECRET_HEADER_PATTERNS,
} from "./http/stored-headers.ts";
export type { TlsOptions } from "./http/tls-terminator.ts";
export { isCertainlyJson } from "./json-scan.ts";
export { logTo, standardError } from "./logging/line-writer.ts";
export { LOG_LEVELS, type LogLevel, type LogLine, truncateForLog } from "./logging/log-line.ts";
export { NEVER_SUPPRESSED, ServerLog } from "./logging/server-log.ts";
export {
  type BucketCounts,
  DurationBuckets,
  mergeBuckets,
  percentileOf,
} from "./metrics/duration-buckets.ts";
export {
  FAILED_UNDOS_KEY,
  FAILED_UNDOS_MAX,
  type HandlerFailedUndos,
  skippedUndoCause,
  skippedUndoSteps,
  type UndoProblem,
} from "./metrics/failed-undos.ts";
export {
  type AttemptOutcome,
  type HandlerMeter,
  HandlerMeters,
  hasExpired,
  OTHER_LABEL,
  waitStartedAt,
} from "./metrics/handler-meters.ts";
export { DELAY_BUCKETS_MS, Histogram, WAIT_BUCKETS_MS } from "./metrics/histogram.ts";
export { type DurationSeries, LatestDurations } from "./metrics/latest-durations.ts";
export {
  METRICS_CONTENT_TYPE,
  type MetricsFormat,
  negotiateMetricsFormat,
  writeMetrics,
} from "./metrics/metrics-text.ts";
export { ProcessMeter } from "./metrics/process-meter.ts";
export { ALL_HANDLERS, type RejectedBody } from "./metrics/rejected-requests.ts";
export { RequestMeter } from "./metrics/request-meter.ts";
export { type MetricSample, sample } from "./metrics/metric-families.ts";
export { WebhookRejections } from "./metrics/webhook-rejections.ts";
export { EXIT_SOFTWARE_ERROR, keepProcessAlive } from "./process-lifecycle.ts";
export { serialQueue } from "./serial-queue.ts";
export type { ServerProblem } from "./server-problem.ts";
export { shape, type ShapeCheck, StoredDocument } from "./stored-document.ts";
export { decodeUtf8, exceededJsonLimit, jsonLimitReason } from "./strict-json.ts";
export {
  DETAILED_LENGTH_MAX,
  LISTED_LENGTH_MAX,
  PAGE_BYTES_MAX,
  truncateForDetail,
  truncateForList,
  truncatePairs,
} from "./truncation.ts";
export { VirtualClock } from "./virtual-clock.ts";
