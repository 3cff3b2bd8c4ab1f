// The names that other parts of the server import from `ingress`.

export {
  requireHandler,
  requireActiveService,
  requireService,
  isPublicHandler,
  requireValidKey,
} from "./call-target.ts";
export { AdmissionControl } from "./admission-control.ts";
export { type Authenticate, clientIpResolver, createAuthenticator } from "./auth/authenticator.ts";
export { fetchJson, JwksCache } from "./auth/jwks-cache.ts";
export { createTokenRejectionLog, JwtVerifier } from "./auth/jwt-verifier.ts";
export { parseJwtAlgorithm, type JwtAlgorithm, jwtAlgorithms, type JwtRules } from "./auth/jwt.ts";
export type { TokenVerifier } from "./auth/principal.ts";
export { findToken, parseStaticToken, type StaticToken, StaticTokens } from "./auth/static-tokens.ts";
export {
  awakeableInputCheck,
  handleCompleteAwakeable,
  proposeAwakeableResult,
  validateAwakeableId,
} from "./awakeables.ts";
export { invokeRejectionError } from "./call.ts";
export { defaultCallLimits } from "./ingress-settings.ts";
export { createIngress } from "./ingress.ts";
export {
  toInvokeRecord,
  type InvokeRecord,
  type ParsedCall,
  requireIngressCallable,
  validateCall,
} from "./invoke-record.ts";
export {
  type KafkaClusterConfig,
  type KafkaClusters,
  parseKafkaClusters,
  readKafkaClusters,
} from "./kafka/configured-clusters.ts";
export { type AuditDocBuilder, KafkaIngress } from "./kafka/kafka-ingress.ts";
export {
  KAFKA_CLUSTER_STORE,
  kafkaSinkUri,
  kafkaSourceUri,
  storedOffsets,
  SUBSCRIPTION_DOCUMENTS,
} from "./kafka/stored-documents.ts";
export { requireKafkaClient } from "./kafka/topic-client.ts";
export { lookupWorkflowRun } from "./invocation-lookup.ts";
export { sendAsOperator, type AdminSendInput } from "./operator-send.ts";
export { OUTBOX_DEFAULTS } from "./outbox/outbox-connection.ts";
export { checkOutboxConfig, Outbox } from "./outbox/outbox.ts";
export { serveOutboxToPartitions } from "./outbox/cross-partition-rows.ts";
export { rejectionToError } from "./outcome-response.ts";
export {
  type PromiseRef,
  type PromiseRouteDeps,
  promiseResult,
  proposePromiseResult,
  requireWorkflowPromise,
  requireRunHandler,
  workflowPromiseSchema,
  handleSettlePromise,
} from "./workflow-promises.ts";
export { validateScope } from "./scopes.ts";
export { STREAM_READERS_MAX, StreamReaders } from "./stream-readers.ts";
export {
  type WebhookDeliveryKeys,
  toDeliveryRecord,
  missingKeyHeaderError,
  rejectIfHasVerifier,
  webhookVerifyLimits,
  WEBHOOK_VERIFIED_HEADER_PAIR,
  webhookVerifierHeaders,
  verifyWebhook,
  withoutSecretHeaders,
} from "./webhook-deliveries.ts";
export { WebhookQueueWorker } from "./webhook-queue-worker.ts";
export { WEBHOOK_QUEUE_BYTES_MAX, WebhookQueue, type WebhookQueueEntry } from "./webhook-queue.ts";
export { throwIfCancelWasLate } from "./late-cancel.ts";
export { hasUsedOutbox } from "./outbox/claims.ts";
