/**
 * The building blocks of an endpoint, for programs that assemble their own, such as the simulator with its simulated clock
 * and network. This is not a public API, and these names may change without notice.
 */
export {
  checkAdapterOptions,
  hasStrictCancellation,
  requireContextSession,
} from "./context/handler-context.ts";
export { toRuntimeDefinitions } from "./definition/runtime-definition.ts";
export { endpointManifest } from "./endpoint/manifest.ts";
export { type ByteTransport, SdkNativeConnection } from "./endpoint/native-connection.ts";
export { HandlerRegistry } from "./endpoint/handler-table.ts";
export { LeaderEpochTracker } from "./node/leader-terms.ts";
export { type Environment, defaultSessionEnvironment, systemTimers } from "./replay/environment.ts";
export { OrphanedExecutions } from "./replay/step-executions.ts";
export { trackMicrotaskDrain, pickDeferFunction } from "./replay/microtask-drain.ts";
