import { UPSTREAM_IDLE_MS } from "./proxy-request.ts";
import type { EdgeStatusPage } from "./render-status-page.ts";
import type { DeploymentUpstreams } from "./routing-snapshot.ts";

const RETRY_S = 5;
const BROKEN_RETRY_S = 30;
/** Status codes, as defined in RFC 9110. */
const FOUND_ELSEWHERE = 308;
const NOT_FOUND = 404;
const TOO_SLOW = 408;
const BAD_GATEWAY = 502;
const UNAVAILABLE = 503;
const GATEWAY_TIMEOUT = 504;

export function unknownHostPage(host: string, links: readonly string[]): EdgeStatusPage {
  return {
    status: NOT_FOUND,
    code: "unknown_host",
    title: "Not found",
    text: `Nothing is deployed at ${host}.`,
    hint: "Check the address. If you own it, deploy an application to it or add it to a project's domains.",
    links,
  };
}

export function hostIndexPage(links: readonly string[]): EdgeStatusPage {
  const text = links.length === 0 ? "Nothing is deployed yet." : "Deployed applications:";
  return { status: 200, code: "index", title: "Slipway", text, links };
}

export function offlinePage(host: string, reason = `${host} has been stopped.`): EdgeStatusPage {
  return {
    status: UNAVAILABLE,
    code: "offline",
    title: `${host} is offline`,
    text: reason,
    hint: "If you own this application, you can start it again in Slipway.",
  };
}

export function heldRequestTimeoutPage(host: string): EdgeStatusPage {
  return {
    status: UNAVAILABLE,
    code: "held_too_long",
    title: "Update in progress",
    text: `${host} is being updated, and the update is taking longer than usual.`,
    hint: "Try again in a few seconds. Your request was not processed.",
    retryAfterS: RETRY_S,
  };
}

/** The page for a deployment with no healthy instance. `instances` is undefined if it has no instances. */
export function noInstancePage(
  host: string,
  deployment: string,
  instances: DeploymentUpstreams | undefined,
): EdgeStatusPage {
  const states = instances?.states;
  const isStarting = states === undefined || instances?.isStarting === true;
  return {
    status: UNAVAILABLE,
    code: isStarting ? "starting" : "no_healthy_instance",
    title: isStarting ? "Starting" : "Service unavailable",
    text: isStarting
      ? `${host} is starting (${deployment}; ${states ?? "no instances are running yet"}).`
      : `${host} is routed to ${deployment}, which has no healthy instances (${states}).`,
    hint: isStarting
      ? "Try again in a few seconds."
      : "Try again in a few seconds. If you own this application, check its logs.",
    retryAfterS: RETRY_S,
  };
}

/** The page for an application that has never responded despite several start attempts or a long wait. */
export function startFailedPage(host: string): EdgeStatusPage {
  return {
    status: UNAVAILABLE,
    code: "does_not_start",
    title: "Service unavailable",
    text: `The application at ${host} failed to start.`,
    hint: "If you own this application, check the Slipway dashboard or the application's logs.",
    retryAfterS: BROKEN_RETRY_S,
  };
}

/** The page for a request that reached an instance but got no response. */
export function instanceFailedPage(deployment: string, region: string, reason: string): EdgeStatusPage {
  if (reason === "silence") {
    return {
      status: GATEWAY_TIMEOUT,
      code: "instance_timeout",
      title: "Gateway timeout",
      text: `The instance of ${deployment} in ${region} did not respond within ${UPSTREAM_IDLE_MS / 1_000} s.`,
      hint: "Your request may have been processed. Check before you retry it.",
    };
  }
  return {
    status: BAD_GATEWAY,
    code: "instance_failed",
    title: "Bad gateway",
    text: `The instance of ${deployment} in ${region} did not return a valid response (${reason}).`,
    hint: "Your request may have been processed. Check before you retry it.",
  };
}

export function uploadStalledPage(): EdgeStatusPage {
  return {
    status: TOO_SLOW,
    code: "upload_stalled",
    title: "Upload timed out",
    text: `No request data was received for ${UPSTREAM_IDLE_MS / 1_000} s.`,
    hint: "Check your connection and try again.",
  };
}

export function httpsRedirectPage(location: string): EdgeStatusPage {
  return {
    status: FOUND_ELSEWHERE,
    code: "https_required",
    title: "Moved",
    text: "This page is available only over HTTPS.",
    links: [location],
    location,
  };
}
