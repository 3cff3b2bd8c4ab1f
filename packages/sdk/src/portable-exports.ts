/** The names that both entry points export. */
import type { AesGcmCodecOptions, NodeHandler, ServedEndpoint, ServeOptions } from "./node-options.ts";
import type { ValueCodec } from "./replay/environment.ts";

export type {
  AesGcmCodecOptions,
  NodeHandler,
  NodeRequest,
  NodeResponse,
  ServedEndpoint,
  ServeOptions,
} from "./node-options.ts";
export {
  service,
  object,
  type ObjectDefinition,
  type ObjectOptions,
  type ServiceDefinition,
} from "./services/service.ts";
export { workflow, type WorkflowDefinition, type WorkflowOptions } from "./services/workflow.ts";
export {
  type AnyHandler,
  type AnySharedHandler,
  type BatchHandlerSpec,
  handler,
  type Handler,
  type HandlerFunction,
  type HandlerSchedule,
  type HandlerSpec,
  type References,
  shared,
  type SharedHandler,
} from "./definition/handler.ts";
export { event, type BatchOptions, type EventDefinition, type EventOptions } from "./definition/event.ts";
export type {
  EmitOptions,
  List,
  ListRead,
  ListView,
  StreamOptions,
  StreamWriter,
  WaitForOptions,
} from "./stream-types.ts";
export type { FailedInvocation } from "./definition/failure-options.ts";
export type { AttemptRetryOptions, ExecutionOptions } from "./definition/execution-options.ts";
export { raw } from "./definition/raw-input.ts";
export {
  verifier,
  type Verifier,
  type VerifierSettings,
  type WebhookOptions,
  type WebhookRequest,
} from "./definition/webhook-options.ts";
export { parseJsonExactly } from "./context/exact-integers.ts";
export { hmacMatches, type HmacCheck } from "./webhooks/hmac.ts";
export {
  verifyGitHub,
  verifyStandardWebhook,
  verifyStripe,
  type TimedVerifierOptions,
  type VerifierOptions,
  type WebhookSecrets,
} from "./webhooks/providers.ts";
export type {
  Awakeable,
  CallOptions,
  CallPromise,
  CallUndo,
  CompensatingCall,
  Context,
  DurableDate,
  InvocationRef,
  Log,
  LogFields,
  NamedPromise,
  ObjectContext,
  OpenState,
  OpenStateView,
  Peek,
  RaceOptions,
  RetryOptions,
  RunOptions,
  SendHandle,
  SendOptions,
  Settled,
  SharedContext,
  StepContext,
  TypedState,
  TypedStateView,
  Undo,
  UndoableCallOptions,
  UndoContext,
  UndoOptions,
  Wait,
  WorkflowContext,
  WorkflowSharedContext,
} from "./context.ts";
export type { CheckDurable, Durable, NotDurable } from "./durable-value.ts";
export {
  CancelledError,
  MessageTooLargeError,
  NestedOperationError,
  OutcomeUnknownError,
  PauseError,
  RetryableError,
  StepExhaustedError,
  TerminalError,
  TimeoutError,
  UnawaitedOperationError,
  UsageError,
  type TerminalErrorOptions,
} from "./errors.ts";
export { fetchHandler, FRAMES_MEDIA_TYPE, type FetchHandlerOptions } from "./endpoint/fetch-handler.ts";
export { inProcessEndpoint } from "./endpoint/in-process.ts";
export type { Environment, SessionOptions, Timers, ValueCodec, ValuePlace } from "./replay/environment.ts";
export type {
  Database,
  DatabaseAdapter,
  IsolationLevel,
  TransactionMode,
  TransactionOf,
} from "./transactions/database.ts";
export { transaction, type TransactionOptions, type TransactionUndo } from "./transactions/transaction.ts";
export type { Turns } from "./replay/microtask-drain.ts";
export type {
  InputOf,
  OutputOf,
  SchemaRecord,
  StandardIssue,
  StandardResult,
  StandardSchema,
  StandardSchemaProps,
} from "./standard-schema.ts";
export {
  type AttemptInfo,
  type AttemptOutcome,
  type CancelReason,
  type Duration,
  type EventRef,
  formatDuration,
  type HandlerRef,
  type Interceptor,
  type LogEntry,
  type LogSink,
  parseDuration,
  registerErrorClass,
  type Servable,
  type StepInfo,
  UnstorableValueError,
  type Verification,
  type WorkflowRef,
} from "@holdfast/protocol";

// The entry points for Node replace these declarations with implementations. With "moduleResolution": "bundler", TypeScript
// reads the types of a portable entry point regardless of the target runtime.

/** Serves handlers to a Holdfast server. Node only. On other runtimes, use `fetchHandler`. */
export declare function serve(options: ServeOptions): Promise<ServedEndpoint>;
/** Creates a codec that encrypts every value with AES-256-GCM. Node only. */
export declare function aesGcmCodec(options: AesGcmCodecOptions): ValueCodec;
/** Converts a fetch handler to a request listener for Node HTTP servers, including Express and Fastify. Node only. */
export declare function toNodeHandler(handle: (request: Request) => Promise<Response>): NodeHandler;
