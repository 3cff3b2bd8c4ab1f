import { PRODUCTION } from "./environment-names.ts";

interface Row {
  readonly id: string;
  readonly environment: string;
  readonly liveId: string | null;
  readonly replacingId: string | null;
  readonly deletionId: string | null;
  readonly isStopped: number;
  readonly isHandingOver: number;
}

/** Returns true if the deployment is live and has no reason to be stopped. Any preview may stop when it is idle. */
export function shouldDeploymentRun(row: Row): boolean {
  if (row.liveId !== row.id || row.isStopped === 1 || row.deletionId !== null) return false;
  if (row.replacingId !== null || row.isHandingOver === 1) return false;
  return row.environment === PRODUCTION;
}

/** Explains that a live deployment is stopped although it should be running. The text has no final period. */
export function unexpectedStopText(deployment: string): string {
  return `${deployment} is live but stopped, so its web instances and workers are not running. To start it, run "slipway wake ${deployment}"`;
}
