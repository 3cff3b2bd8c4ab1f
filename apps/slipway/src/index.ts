/** Exports Slipway's durable workflows, for programs that supply their own builder, store, regions and edge proxy. */
// `Machine` and `Ports` are former names of `Dependencies`.
export type {
  WorkflowDeps,
  WorkflowDeps as Machine,
  WorkflowDeps as Ports,
} from "./workflows/dependencies.ts";
export { defineSlipwayServices, listSlipwayServices, type SlipwayServices } from "./workflows/services.ts";
export type { DeployWorkflowInput, DeployResult } from "./workflows/deployment.ts";
