/**
 * The building blocks of an endpoint, for programs that assemble their own, such as the simulator with its simulated clock
 * and network. This is not a public API, and these names may change without notice.
 */
export { definitionsIn } from "./definition/definition.ts";
export { endpointManifest } from "./endpoint/manifest.ts";
export { type BytePipe, NativeConnection } from "./endpoint/native-connection.ts";
export { ProgramTable } from "./endpoint/program-table.ts";
export { Terms } from "./node/terms.ts";
export { type Environment, systemEnvironment } from "./replay/environment.ts";
export { LeftExecutions } from "./replay/executions.ts";
export { createTurns, systemDefer } from "./replay/turns.ts";
