/** The names that `holdfast/v1` exports on every runtime. The local declarations replace those of `holdfast`. */
import { type HandlerEndpoint, withStrictOptions } from "@holdfast/protocol";

import { markAsV1 } from "../definition/runtime-definition.ts";
import * as base from "../portable-exports.ts";

export * from "../portable-exports.ts";

/** The dependencies that `inProcessEndpoint` can replace. */
export type Environment = Omit<base.Environment, "labels" | "onStep">;

function withV1Rules<Define extends (...args: never[]) => object>(define: Define): Define {
  return withStrictOptions(((...args) => markAsV1(define(...args))) as Define);
}

/** Defines a service, which is a set of handlers with no key and no state. */
export const service: typeof base.service = /* @__PURE__ */ withV1Rules(base.service);
/** Defines a virtual object, which has handlers and separate state for each key. */
export const object: typeof base.object = /* @__PURE__ */ withV1Rules(base.object);
/** Defines a workflow, whose main handler runs once per key. */
export const workflow: typeof base.workflow = /* @__PURE__ */ withV1Rules(base.workflow);
/** Defines an event, which handlers can emit, subscribe to and wait for. */
export const event: typeof base.event = /* @__PURE__ */ withStrictOptions(base.event);
/** Creates a webhook verifier from a function. */
export const verifier: typeof base.verifier = /* @__PURE__ */ withStrictOptions(base.verifier);
/** Creates a verifier for GitHub's webhooks. */
export const verifyGitHub: typeof base.verifyGitHub = /* @__PURE__ */ withStrictOptions(base.verifyGitHub);
/** Creates a verifier for webhooks that follow the Standard Webhooks specification. */
export const verifyStandardWebhook: typeof base.verifyStandardWebhook = /* @__PURE__ */ withStrictOptions(
  base.verifyStandardWebhook,
);
/** Creates a verifier for Stripe's webhooks. */
export const verifyStripe: typeof base.verifyStripe = /* @__PURE__ */ withStrictOptions(base.verifyStripe);
/** Returns true if an HMAC signature matches the content for one of the secrets. */
export const hmacMatches: typeof base.hmacMatches = /* @__PURE__ */ withStrictOptions(base.hmacMatches);
/** Serves handlers as a function from a `Request` to a `Response`. */
export const fetchHandler: typeof base.fetchHandler = /* @__PURE__ */ withStrictOptions(base.fetchHandler);
/** Creates an endpoint for an engine in the same process. */
export const inProcessEndpoint: (
  definitions: readonly base.Servable[],
  options?: Parameters<typeof base.inProcessEndpoint>[1],
  overrides?: Partial<Environment>,
) => HandlerEndpoint = /* @__PURE__ */ withStrictOptions(base.inProcessEndpoint);
