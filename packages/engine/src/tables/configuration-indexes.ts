/** The indexes that are derived from the configuration: event subscribers, tag paths and limit rules. */
import {
  dedupeByFormerNames,
  type ServiceManifest,
  parseJsonPath,
  type JsonPath,
  type TagJsonPath,
  HANDLER_RULE_PREFIX,
  serviceOfLimitPattern,
} from "@holdfast/protocol";

import type { HandlerTarget, LimitRule, LimitRulesRow } from "../rows.ts";
import { inFlightLimitName } from "./bucket-names.ts";
import { compareCodeUnits } from "./key-order.ts";

export type EventSubscriber = Pick<HandlerTarget, "service" | "handler" | "kind">;

/** Returns the handlers that have the option, by event name. The order does not depend on how the deployments were loaded. */
export function indexSubscribers(
  services: readonly ServiceManifest[],
  option: "on" | "cancelOn",
): Map<string, EventSubscriber[]> {
  const byEvent = new Map<string, EventSubscriber[]>();
  for (const { name: service, handlers } of services.toSorted((a, b) => compareCodeUnits(a.name, b.name))) {
    for (const { name: handler, kind, [option]: events = [] } of handlers) {
      for (const event of new Set(events)) {
        if (!byEvent.has(event)) byEvent.set(event, []);
        byEvent.get(event)?.push({ service, handler, kind });
      }
    }
  }
  return option === "on" ? withoutRenamedTwice(byEvent, services) : byEvent;
}

/** After a rollback, a handler can subscribe under both its former and its new name. Only the former name is kept. */
function withoutRenamedTwice(
  byEvent: Map<string, EventSubscriber[]>,
  services: readonly ServiceManifest[],
): Map<string, EventSubscriber[]> {
  const formerNames = new Map<string, readonly string[]>();
  for (const { name: service, handlers } of services)
    for (const { name, renamedFrom } of handlers)
      if (renamedFrom !== undefined) formerNames.set(`${service}/${name}`, renamedFrom);
  if (formerNames.size === 0) return byEvent;
  for (const [event, subscribers] of byEvent) {
    const named = subscribers.map((subscriber) => {
      const name = `${subscriber.service}/${subscriber.handler}`;
      return { subscriber, name, formerNames: formerNames.get(name) ?? [] };
    });
    const kept = new Set(dedupeByFormerNames(named).map(({ subscriber }) => subscriber));
    byEvent.set(
      event,
      subscribers.filter((subscriber) => kept.has(subscriber)),
    );
  }
  return byEvent;
}

export type HandlerTagPaths = {
  readonly paths: ReadonlyMap<string, JsonPath>;
  /** The names of the tags whose paths an operator has set. These paths override the handler's own. */
  readonly ofOperators: ReadonlySet<string>;
};

/** Returns the tag sources of each handler that has tags. A path for one handler overrides the path for its whole service. */
export function indexHandlerTagPaths(
  service: ServiceManifest,
  all: readonly TagJsonPath[],
): Map<string, HandlerTagPaths> {
  const set = all.filter((each) => each.service === service.name);
  const sources = new Map<string, HandlerTagPaths>();
  for (const { name: handler, tags } of service.handlers) {
    const configured = [undefined, handler].flatMap((requested) =>
      set.filter((each) => each.handler === requested),
    );
    if (tags === undefined && configured.length === 0) continue;
    const paths = new Map<string, JsonPath>();
    for (const [name, text] of [
      ...Object.entries(tags ?? {}),
      ...configured.map((o) => [o.name, o.path] as const),
    ]) {
      const path = typeof text === "string" ? parseJsonPath(text) : undefined;
      if (path !== undefined) paths.set(name, path);
    }
    sources.set(handler, { paths, ofOperators: new Set(configured.map(({ name }) => name)) });
  }
  return sources;
}

/** With this index, a call to which no rule applies costs only one comparison. */
export type LimitRuleIndex = {
  /** Increases with every change of any rule. */
  readonly version: number;
  /** By pattern. */
  readonly rules: ReadonlyMap<string, LimitRule>;
  /** The services that handler rules refer to, and the names of their in-flight limits. Each has its own permits. */
  readonly services: ReadonlySet<string>;
  readonly hasPauses: boolean;
  readonly hasRates: boolean;
  readonly hasInFlight: boolean;
  /** True if any rule provides default call options. */
  readonly hasQueueing: boolean;
};

export function indexLimitRules(
  { version, rules }: Readonly<LimitRulesRow> = { version: 0, rules: new Map() },
): LimitRuleIndex {
  const applied = [...rules.values()].filter(({ disabled }) => !disabled);
  const ofHandlers = applied.filter(({ pattern }) => pattern.startsWith(HANDLER_RULE_PREFIX));
  return {
    version,
    rules,
    services: new Set([
      ...ofHandlers.map(({ pattern }) => serviceOfLimitPattern(pattern)),
      ...ofHandlers.flatMap(({ pattern, inFlight }) =>
        inFlight === undefined ? [] : [inFlightLimitName(pattern)],
      ),
    ]),
    hasInFlight: applied.some(({ inFlight }) => inFlight !== undefined),
    hasPauses: applied.some(({ concurrency }) => concurrency === 0),
    hasRates: applied.some(({ rate }) => rate !== undefined),
    hasQueueing: applied.some(({ queueing }) => queueing !== undefined),
  };
}
