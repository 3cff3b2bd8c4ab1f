// The names that other parts of the server import from `monitoring`.

export { Alerts } from "./alerts/alerts.ts";
export { readHttpUrl, readReceivers } from "./alerts/receivers.ts";
export { DeadlockWatch } from "./deadlocks/deadlock-watch.ts";
export { type IncidentSources, IncidentWatch } from "./incidents/incident-watch.ts";
export { PartitionFindings } from "./incidents/partition-findings.ts";
