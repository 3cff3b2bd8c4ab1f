/** The durable part of Slipway, for programs that bring their own builder, store, regions and edge. */
// `Ports` is the earlier name.
export type { Machine, Machine as Ports } from "./workflows/machine.ts";
export { defineServices, servablesOf, type Services } from "./workflows/services.ts";
export type { DeployRequest, DeployResult } from "./workflows/deployment.ts";
