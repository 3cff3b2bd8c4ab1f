/**
 * Decides which requests must wait for another leader, because the current one lacks code that the calling replica has. If that
 * leader will not hand over, only events wait.
 *
 * A leader's definitions do not change during its term, and only that leader executes the requests of a link. The caller can
 * therefore decide from its own copy of the log, regardless of which replica leads and which version of Holdfast it runs.
 */

import {
  activeSchedules,
  type HandlerManifest,
  isJsonObject,
  type ServiceManifest,
} from "@holdfast/protocol";

import { decodeProcedureValue } from "../../../cluster/index.ts";
import type { OperationArgs } from "../client-operations.ts";
import { VALUE_FIELDS } from "./capabilities.ts";
import { comparableJson, type Definitions, fingerprintOf, NO_SERVICES_RANK } from "./definition-history.ts";
import type { LeaderPreference } from "./handover-planner.ts";
import { awaitsHandover, type DefinitionComparison, isSuperseded } from "./leader-preference.ts";
import type { OperationRequest } from "./request-link.ts";

/** Returns the reason why a request must wait, as a sentence fragment. */
export type HoldRule = (request: OperationRequest) => string | undefined;

type Handler = { readonly service: string; readonly manifest: HandlerManifest };

/** The fields that determine which work a handler receives, and how its values are read. */
const CONTRACT_FIELDS = [...VALUE_FIELDS, "on", "cancelOn"] as const;

/** Returns the rule for one term. It changes only if the leader passes over this replica. */
export function createHoldRule(
  comparison: DefinitionComparison,
  leader: LeaderPreference,
  isRetired: (service: string) => boolean,
): HoldRule {
  const { own, registered } = comparison;
  const unknown = own.flatMap((service) => unknownHandlers(service, comparison, leader));
  // A leader without services can accept work for the registered handlers, but cannot run their verifiers.
  if (leader.rank === NO_SERVICES_RANK)
    unknown.push(...handlersOf(registered).filter(({ manifest }) => manifest.verifies === true));
  if (unknown.length === 0) return () => undefined;
  // The preferred release decides who subscribes. Waiting for a subscriber that it has removed would block the event's other ones.
  const holdsEvents = !isSuperseded(comparison, leader);
  // An event would skip a missing subscriber silently. Other requests get the leader's error, unless it is about to hand over.
  const holdsOthers = awaitsHandover(comparison, leader) || leader.rank === NO_SERVICES_RANK;
  return (request) => {
    const isEvent = request.name === "emit" || request.name === "emitAll";
    if (!(isEvent ? holdsEvents : holdsOthers)) return undefined;
    // No leader would accept work for a retired service.
    const handler = unknown.filter(usedBy(request, own)).find(({ service }) => !isRetired(service));
    return (
      handler &&
      `the leader does not have this replica's version of ${handler.service}/${handler.manifest.name}`
    );
  };
}

function handlersOf(definitions: Definitions): Handler[] {
  return definitions.flatMap(({ name, handlers }) =>
    handlers.map((manifest) => ({ service: name, manifest })),
  );
}

function unknownHandlers(
  service: ServiceManifest,
  comparison: DefinitionComparison,
  leader: LeaderPreference,
): Handler[] {
  const { registered, rank, registeredRank, coversRegistered } = comparison;
  const other = registered.find(({ name }) => name === service.name);
  const handlers = handlersOf([service]);
  if (other === undefined) return handlers;
  // The leader is about to hand over. Holding the whole service preserves the order of the calls to an object.
  if (awaitsHandover(comparison, leader) && (rank > registeredRank || coversRegistered))
    return fingerprintOf([service]) === fingerprintOf([other]) ? [] : handlers;
  return handlers.filter(({ manifest }) => {
    const known = other.handlers.find(({ name, kind }) => name === manifest.name && kind === manifest.kind);
    if (known === undefined) return true;
    // A newer version of a handler replaces this one, including its schemas and subscriptions.
    if (rank < registeredRank) return false;
    // This leader will not hand over, and its SDK may describe the same code with fewer fields.
    return CONTRACT_FIELDS.some((field) => comparableJson(manifest[field]) !== comparableJson(known[field]));
  });
}

/** Returns a test for the handlers that a request needs. A proposal that an earlier leader has recorded needs none. */
function usedBy({ name, args, recorded }: OperationRequest, own: Definitions): (handler: Handler) => boolean {
  const values = decodeProcedureValue(args);
  if (name === "emit" || name === "emitAll") {
    const [input] = values as OperationArgs<typeof name>;
    const events = [input].flat().filter((_, index) => recorded[index] === undefined);
    return ({ manifest: { on = [], cancelOn = [] } }) =>
      events.some((event) => on.includes(event.name) || cancelOn.includes(event.name));
  }
  if (recorded.length > 0) return () => false;
  if (name === "changeSubscriptions") {
    const request = (values as OperationArgs<typeof name>)[1].find(isJsonObject);
    return ({ service, manifest }) => request?.["sink"] === `service://${service}/${manifest.name}`;
  }
  const target = targetOf(name, values, own);
  return ({ service, manifest }) =>
    service === target?.service &&
    (target.handler === undefined ? manifest.kind === "run" : manifest.name === target.handler);
}

/** Without `handler`, the target is a workflow's run. */
type Target = { readonly service?: string; readonly handler?: string };

function targetOf(name: OperationRequest["name"], values: unknown, own: Definitions): Target | undefined {
  if (name === "submit" || name === "settlePromise" || name === "findRun")
    return (values as OperationArgs<typeof name>)[0];
  if (name !== "changeSchedules" && name !== "readSchedules") return undefined;
  const [method, [subject]] = values as OperationArgs<typeof name>;
  if (method === "create") return subject as Target | undefined;
  return activeSchedules(own).find((schedule) => schedule.name === subject)?.settings;
}
