// The names that other parts of the server import from `ingress`.

export { findHandler, findService, isPublic, requireKey } from "./addressing.ts";
export { AdmissionControl } from "./admission-control.ts";
export { type Authenticate, clientIpResolver, createAuthenticator } from "./auth/authenticator.ts";
export { fetchJson, JwksCache } from "./auth/jwks-cache.ts";
export { createRejectionLog, JwtVerifier } from "./auth/jwt-verifier.ts";
export { jwtAlgorithm, type JwtAlgorithm, jwtAlgorithms, type JwtRules } from "./auth/jwt.ts";
export type { TokenVerifier } from "./auth/principal.ts";
export { findToken, readTokenLine, type StaticToken, StaticTokens } from "./auth/static-tokens.ts";
export { awakeableInput, completeAwakeable, requireAwakeable } from "./awakeables.ts";
export { defaultCallLimits } from "./ingress-settings.ts";
export { createIngress } from "./ingress.ts";
export { invokeRecord, type ParsedCall, requireIngressRules, validateCall } from "./invoke-record.ts";
export {
  type KafkaClusterConfig,
  type KafkaClusters,
  parseKafkaClusters,
  readKafkaClusters,
} from "./kafka/configured-clusters.ts";
export { type AuditChange, Kafka } from "./kafka/kafka.ts";
export {
  KAFKA_CLUSTERS,
  sinkUri,
  sourceUri,
  storedOffsets,
  SUBSCRIPTIONS,
} from "./kafka/stored-documents.ts";
export { requireKafkaClient } from "./kafka/topic-client.ts";
export { workflowNotStarted } from "./lookup-targets.ts";
export { operatorSend, type OperatorSend } from "./operator-send.ts";
export { OUTBOX_DEFAULTS } from "./outbox/outbox-connection.ts";
export { checkOutbox, Outbox } from "./outbox/outbox.ts";
export { followOutbox } from "./outbox/cross-partition-rows.ts";
export { rejectionError } from "./outcome-response.ts";
export {
  type PromiseAddress,
  type PromiseContext,
  requirePromise,
  requireRunHandler,
  schemaOfPromise,
  settlePromise,
} from "./promises.ts";
export { requireScope } from "./scopes.ts";
export { STREAM_READERS_MAX, StreamReaders } from "./stream-readers.ts";
export {
  type WebhookKeys,
  joinRedelivery,
  missingKeyHeader,
  rejectUnsigned,
  verificationLimits,
  VERIFIED_MARKER,
  verifierHeaders,
  verifyWebhook,
  withoutSecrets,
} from "./webhook-deliveries.ts";
export { WebhookQueueWorker } from "./webhook-queue-worker.ts";
export { WEBHOOK_QUEUE_BYTES_MAX, WebhookQueue, type WebhookQueueEntry } from "./webhook-queue.ts";
