/** Exports Slipway's durable workflows, for programs that supply their own builder, store, regions and edge proxy. */
// `Ports` is the former name of `Machine`.
export type { Machine, Machine as Ports } from "./workflows/machine.ts";
export { defineServices, servablesOf, type Services } from "./workflows/services.ts";
export type { DeployRequest, DeployResult } from "./workflows/deployment.ts";
