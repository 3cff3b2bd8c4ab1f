import type { EdgePage } from "./edge-page.ts";
import { SILENCE_MS_MAX } from "./proxy-request.ts";

const RETRY_S = 5;
const BROKEN_RETRY_S = 30;
/** Status codes, as defined in RFC 9110. */
const FOUND_ELSEWHERE = 308;
const NOT_FOUND = 404;
const TOO_SLOW = 408;
const BAD_GATEWAY = 502;
const UNAVAILABLE = 503;
const GATEWAY_TIMEOUT = 504;

export function unknownHost(host: string, links: readonly string[]): EdgePage {
  return {
    status: NOT_FOUND,
    code: "unknown_host",
    title: "Nothing here",
    text: `Nothing is deployed at ${host}.`,
    hint: "Check the address. If it is yours, deploy an application to it, or add it to a project's domains.",
    links,
  };
}

export function index(links: readonly string[]): EdgePage {
  const text = links.length === 0 ? "Nothing is deployed yet." : "What is deployed here:";
  return { status: 200, code: "index", title: "Slipway", text, links };
}

export function offline(host: string, reason = `${host} has been switched off.`): EdgePage {
  return {
    status: UNAVAILABLE,
    code: "offline",
    title: `${host} is offline`,
    text: reason,
    hint: "If it is yours, Slipway can bring it back.",
  };
}

export function heldTooLong(host: string): EdgePage {
  return {
    status: UNAVAILABLE,
    code: "held_too_long",
    title: "Just a moment",
    text: `${host} is being updated, and that takes longer than usual.`,
    hint: "Try again in a few seconds. Nothing that you sent has been processed.",
    retryAfterS: RETRY_S,
  };
}

/** `states` describes all instances of the deployment. It is undefined if there are none. */
export function noInstance(host: string, deployment: string, states: string | undefined): EdgePage {
  const isStarting = states === undefined || /: starting/.test(states);
  return {
    status: UNAVAILABLE,
    code: isStarting ? "starting" : "no_healthy_instance",
    title: isStarting ? "Starting" : "Not available",
    text: isStarting
      ? `${host} is starting (${deployment}; ${states ?? "nothing runs yet"}).`
      : `${host} leads to ${deployment}, and no instance of it is healthy (${states}).`,
    hint: isStarting
      ? "Try again in a few seconds."
      : "Try again in a few seconds. If it is yours, its log says why it does not answer.",
    retryAfterS: RETRY_S,
  };
}

/** The page for an application that has never responded, after several starts or a long wait. */
export function broken(host: string): EdgePage {
  return {
    status: UNAVAILABLE,
    code: "does_not_start",
    title: "Not available",
    text: `The application at ${host} does not start.`,
    hint: "If it is yours, Slipway's dashboard says why, and so does its log.",
    retryAfterS: BROKEN_RETRY_S,
  };
}

/** The page for a request that reached an instance but got no response. */
export function instanceFailed(deployment: string, region: string, reason: string): EdgePage {
  if (reason === "silence") {
    return {
      status: GATEWAY_TIMEOUT,
      code: "instance_timeout",
      title: "No answer in time",
      text: `The instance of ${deployment} in ${region} said nothing for ${SILENCE_MS_MAX / 1_000} s.`,
      hint: "What you sent may have been processed. Look before you send it again.",
    };
  }
  return {
    status: BAD_GATEWAY,
    code: "instance_failed",
    title: "The connection broke",
    text: `The instance of ${deployment} in ${region} broke off without an answer (${reason}).`,
    hint: "What you sent may have been processed. Look before you send it again.",
  };
}

export function uploadStalled(): EdgePage {
  return {
    status: TOO_SLOW,
    code: "upload_stalled",
    title: "The upload stopped",
    text: `Nothing more of the request arrived for ${SILENCE_MS_MAX / 1_000} s.`,
    hint: "Check your connection, and send it again.",
  };
}

export function httpsRequired(location: string): EdgePage {
  return {
    status: FOUND_ELSEWHERE,
    code: "https_required",
    title: "Moved",
    text: "This page is at an address that begins with https.",
    links: [location],
    location,
  };
}
