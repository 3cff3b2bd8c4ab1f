/** Exports Slipway's durable workflows, for programs that supply their own builder, store, regions and edge proxy. */
// `Machine` and `Ports` are former names of `Dependencies`.
export type {
  Dependencies,
  Dependencies as Machine,
  Dependencies as Ports,
} from "./workflows/dependencies.ts";
export { defineServices, servablesOf, type Services } from "./workflows/services.ts";
export type { DeployRequest, DeployResult } from "./workflows/deployment.ts";
