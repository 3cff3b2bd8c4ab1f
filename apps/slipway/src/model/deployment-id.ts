import { randomBytes } from "node:crypto";

import { toDnsLabel, DNS_LABEL_LENGTH_MAX } from "./dns-label.ts";

/** Number of hexadecimal digits that follow the prefix. */
export const DEPLOYMENT_ID_DIGITS = 8;

/** Generates a deployment ID, such as "shop-1a2b3c4d". The ID is a valid DNS label. */
export function newDeploymentId(project: string): string {
  return deploymentIdPrefix(project) + randomBytes(DEPLOYMENT_ID_DIGITS / 2).toString("hex");
}

export function deploymentIdPrefix(project: string): string {
  return `${toDnsLabel(project, DNS_LABEL_LENGTH_MAX - DEPLOYMENT_ID_DIGITS - 1)}-`;
}

export function isProjectDeployment(project: string, id: string): boolean {
  return id.slice(0, -DEPLOYMENT_ID_DIGITS) === deploymentIdPrefix(project);
}
