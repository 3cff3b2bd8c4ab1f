// The names that other parts of the server import from `monitoring`.

export { Alerts } from "./alerts/alert-dispatcher.ts";
export { readHttpUrl, readAlertReceivers } from "./alerts/receivers.ts";
export { DeadlockWatch } from "./deadlocks/deadlock-watch.ts";
export { type IncidentWatchDeps, IncidentWatch } from "./incidents/incident-watch.ts";
export { PartitionDetectors } from "./incidents/partition-detectors.ts";
