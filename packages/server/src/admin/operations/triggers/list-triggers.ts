/** Lists the triggers that are active under a routing of services to deployments. */

import {
  activeManifests,
  type ServiceRoute,
  scanInPages,
  hashText,
  scheduleSettings,
  indexSubscribers,
  type EventBatchRow,
  type ScheduleRow,
  type Tables,
} from "@holdfast/engine";
import {
  activeSchedules,
  type HandlerManifest,
  type ScheduleSettings,
  type CallTriggerKind,
} from "@holdfast/protocol";

import { SUBSCRIPTION_DOCUMENTS } from "../../../ingress/index.ts";
import { scheduleTimingHash, type EngineAccess } from "../../../runtime/index.ts";

export type ServiceRouting = ReadonlyMap<string, ServiceRoute>;

export type Trigger = {
  readonly kind: CallTriggerKind;
  readonly name: string;
  readonly service: string;
  readonly handler: string;
  /** Unique among the triggers of a kind. */
  readonly id: string;
  /** The IDs that a declared rename connects with this one. */
  readonly formerIds?: readonly string[];
  /** Equal for the triggers that the same event, or occurrences with the same times and arguments, start. */
  readonly source?: string;
  /** True for a trigger that an operator or a program created, instead of a manifest. */
  readonly isStored?: true;
  readonly schedule?: {
    readonly settings: ScheduleSettings;
    readonly row: Readonly<ScheduleRow> | undefined;
    readonly argumentsHash: string;
  };
  /** For open batches, the number of events in them. */
  readonly events?: number;
};

type HandlerName = Pick<Trigger, "service" | "handler">;

/** A batch has up to 4 MiB, so pages are small. */
const BATCH_PAGE_ROWS = 20;

export function triggerKey({ kind, id }: Trigger): string {
  return `${kind} ${id}`;
}

/** Returns false for a schedule that is paused or over. */
export function isActive({ schedule }: Trigger): boolean {
  return schedule?.row?.paused === undefined && schedule?.row?.ended?.why !== "over";
}

export function handlerLabel({ service, handler }: HandlerName): string {
  return `${service}/${handler}`;
}

/** Returns undefined unless the handler accepts new work. */
export function getHandlerManifest(
  routing: ServiceRouting,
  { service, handler }: HandlerName,
): HandlerManifest | undefined {
  const route = routing.get(service);
  return route?.retiredAt === undefined
    ? route?.manifest.handlers.find(({ name }) => name === handler)
    : undefined;
}

export function declaredTriggers({ schedules }: Tables, routing: ServiceRouting): Trigger[] {
  const services = activeManifests(routing);
  const triggers = activeSchedules(services).map(({ name, formerNames, settings: declared }): Trigger => {
    const row = [name, ...formerNames].map((each) => schedules.get(each)).find(Boolean);
    const settings = scheduleSettings({ declared, set: row?.set ?? {} });
    return {
      ...scheduleTrigger(name, settings, row),
      formerIds: [...formerNames, ...(row?.formerNames ?? [])],
    };
  });
  for (const [name, subscribers] of indexSubscribers(services, "on")) {
    for (const { service, handler } of subscribers) {
      const formerIds =
        getHandlerManifest(routing, { service, handler })?.renamedFrom?.map((each) => `${each} ${name}`) ??
        [];
      const id = `${service}/${handler} ${name}`;
      triggers.push({ kind: "event", name, service, handler, id, formerIds, source: `event ${name}` });
    }
  }
  for (const { name: service, handlers } of services) {
    for (const { name: handler, verifies, renamedFrom: formerIds = [] } of handlers) {
      const name = `${service}/${handler}`;
      if (verifies === true) triggers.push({ kind: "webhook", name, service, handler, id: name, formerIds });
    }
  }
  return triggers;
}

function scheduleTrigger(
  name: string,
  settings: ScheduleSettings,
  row: Readonly<ScheduleRow> | undefined,
): Trigger {
  const { service, handler, key, scope, limitKey, input } = settings;
  const argumentsHash = String(hashText(JSON.stringify([key, scope, limitKey, input])));
  const source = `schedule ${scheduleTimingHash(settings)} ${argumentsHash}`;
  return {
    kind: "schedule",
    name,
    service,
    handler,
    id: name,
    source,
    schedule: { settings, row, argumentsHash },
  };
}

/** Returns the Kafka subscriptions, run-time schedules and open batches of the given handlers. Yields to other work. */
export async function storedTriggers(
  engine: EngineAccess,
  handlers: ReadonlySet<string>,
): Promise<Trigger[]> {
  const triggers: Trigger[] = [];
  if (handlers.size === 0) return triggers;
  const { tables } = engine;
  for (const id of SUBSCRIPTION_DOCUMENTS.names(tables)) {
    const { service = "", handler = "" } = SUBSCRIPTION_DOCUMENTS.tryGet(tables, id) ?? {};
    if (handlers.has(handlerLabel({ service, handler })))
      triggers.push({ kind: "kafka", name: id, service, handler, id, isStored: true });
  }
  for (const row of tables.schedules.all()) {
    const settings = scheduleSettings(row);
    if (row.declared === undefined && row.ended === undefined && handlers.has(handlerLabel(settings)))
      triggers.push({ ...scheduleTrigger(row.name, settings, row), isStored: true });
    await engine.pause();
  }
  const batches = new Map<string, Trigger>();
  for await (const { target, events } of eachOpenEventBatch(engine)) {
    const { service, handler } = target;
    const name = handlerLabel(target);
    const count = events.length + (batches.get(name)?.events ?? 0);
    if (handlers.has(name))
      batches.set(name, { kind: "batch", name, service, handler, id: name, isStored: true, events: count });
  }
  return [...triggers, ...batches.values()];
}

/** Returns true if the routing has a handler that can take the work of a stored trigger. */
export function isTriggerServed(routing: ServiceRouting, trigger: Trigger): boolean {
  const handler = getHandlerManifest(routing, trigger);
  if (handler === undefined || handler.verifies === true) return false;
  if (trigger.kind === "batch") return handler.batch !== undefined;
  if (trigger.schedule === undefined || handler.kind === "run") return true;
  return ((trigger.schedule.settings.key ?? "") === "") === (handler.kind === "plain");
}

/** Yields the batches that have not started, pausing for other engine work in between. Only the coordinator has any. */
export async function* eachOpenEventBatch(
  engine: EngineAccess,
): AsyncGenerator<Readonly<EventBatchRow>, void, void> {
  const { batches } = engine.tables.events;
  for (const [key] of scanInPages(batches, "batches/", "batches0", BATCH_PAGE_ROWS)) {
    await engine.pause();
    const batch = batches.get(key);
    if (batch !== undefined) yield batch;
  }
}
