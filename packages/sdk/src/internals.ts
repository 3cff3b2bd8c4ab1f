/**
 * The building blocks of an endpoint, for programs that assemble their own, such as the simulator with its simulated clock
 * and network. This is not a public API, and these names may change without notice.
 */
export { toDefinitions } from "./definition/definition.ts";
export { endpointManifest } from "./endpoint/manifest.ts";
export { type ByteTransport, NativeConnection } from "./endpoint/native-connection.ts";
export { HandlerTable } from "./endpoint/handler-table.ts";
export { LeaderTerms } from "./node/leader-terms.ts";
export { type Environment, systemEnvironment } from "./replay/environment.ts";
export { OrphanedExecutions } from "./replay/step-executions.ts";
export { createDrainTracker, systemDefer } from "./replay/microtask-drain.ts";
