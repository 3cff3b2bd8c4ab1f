import type { RequestView } from "../operations/request-views.ts";
import type { DeploymentDetail, DeploymentView } from "../operations/views.ts";
import { formatWhen } from "./elapsed.ts";

/** Describes what a deployment is currently waiting for. Returns undefined if it has finished. */
export function waitingReason(detail: DeploymentDetail, now: number): string | undefined {
  const { status, trouble, queuePlace, liveAt, environment } = detail;
  const forRequest = waitForRequest(detail);
  if (forRequest !== undefined) return forRequest;
  const forImage = waitForImage(detail);
  if (forImage !== undefined) return forImage;
  if (trouble !== undefined) {
    const next =
      trouble.nextTryAt === undefined ? "" : ` It tries again ${formatWhen(trouble.nextTryAt, now)}.`;
    const ofStore = /StoreUnavailableError: (.*?)\.?$/.exec(trouble.message)?.[1];
    if (ofStore !== undefined && !trouble.isPaused) return `${ofStore}.${next}`;
    return `Slipway itself failed: ${trouble.message}.${trouble.isPaused ? " It waits for an operator." : next}`;
  }
  if (status === "building" && detail.steps.at(-1)?.name === "fetch")
    return "waits for its files from the store";
  const wait = detail.steps.findLast(({ name }) => name === "long requests");
  if (status === "building" && wait?.status === "begun")
    return "waits for the long requests of the live version, which serves everybody meanwhile";
  switch (status) {
    case "awaiting_upload":
      return "waits for its source";
    case "queued":
      return queuePlace === undefined
        ? "waits for its build"
        : `waits for its turn to be built: place ${queuePlace}${behindText(detail)}`;
    case "building":
      return "is being built";
    case "deploying":
    case "verifying":
      return liveAt === undefined ? `waits for its turn in ${environment}` : "is being started again";
    case "ready":
    case "stopped":
    case "failed":
    case "cancelled":
    case "superseded":
      return undefined;
  }
}

/** Describes a request, such as "rollback to shop-1a2b3c4d". */
export function requestText({ kind, deployment = "" }: RequestView): string {
  return {
    deploy: `deployment ${deployment}`,
    rollback: `rollback to ${deployment}`,
    promote: `promotion of ${deployment}`,
    wake: `restart of ${deployment}`,
    stop: "stop of the environment",
    remove: "removal of the environment",
  }[kind];
}

/** Describes the wait if another request keeps the deployment from starting. Returns undefined otherwise. */
export function waitForRequest({ waitsFor }: DeploymentView): string | undefined {
  if (waitsFor === undefined) return undefined;
  return waitsFor.for === "release"
    ? `waits for the release command of ${waitsFor.deployment} to finish or be stopped`
    : `waits for a later request (${requestText(waitsFor)}), and resumes if that fails`;
}

/** Returns the deployment whose release command blocks this one. Cancelling that deployment stops the command. */
export function releaseBlocker({ waitsFor }: DeploymentView): string | undefined {
  return waitsFor?.for === "release" ? waitsFor.deployment : undefined;
}

/**
 * Describes the wait if the deployment is waiting for its image. An unavailable registry or container engine is not a
 * failure of Slipway.
 */
export function waitForImage({ status, steps, trouble }: DeploymentDetail): string | undefined {
  const last = steps.at(-1);
  if (last === undefined || last.status === "done" || trouble?.isPaused === true) return undefined;
  if (status !== "building" || (last.name !== "image" && last.name !== "pull")) return undefined;
  return last.status === "failed"
    ? `waits for its image: ${last.note?.replace(/\.$/, "")}`
    : "waits for its image";
}

/**
 * Returns a suffix for a status: ", behind shop-1 and blog-4" for builds, ", waiting for shop-1" for a request, or an empty
 * string.
 */
export function behindText({ queuedBehind = [], waitsFor }: DeploymentView): string {
  if (waitsFor?.deployment !== undefined) return `, waiting for ${waitsFor.deployment}`;
  return queuedBehind.length === 0 ? "" : `, behind ${new Intl.ListFormat("en-GB").format(queuedBehind)}`;
}
