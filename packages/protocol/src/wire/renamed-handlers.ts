/**
 * Declared renames. An endpoint serves a renamed handler under its former names too, but only the current name has the
 * subscriptions and schedules. After a rollback, older code can declare them under a former name again.
 */

import { declaredScheduleName, type ScheduleSettings } from "../schedules.ts";
import type { ServiceManifest } from "./manifest.ts";

/** The maximum number of former names of a handler or a schedule. */
export const FORMER_NAMES_MAX = 100;

type Renamed = { readonly name: string; readonly formerNames: readonly string[] };

/**
 * Keeps one item of each group that renames connect: the one with the fewest former names, which the oldest code declares.
 * The result is sorted by name.
 */
export function dedupeByFormerNames<Item extends Renamed>(items: readonly Item[]): Item[] {
  const byName = (a: Item, b: Item): number => (a.name < b.name ? -1 : Number(a.name > b.name));
  const current = new Set(items.map(({ name }) => name));
  const seen = new Set<string>();
  const oldestFirst = items.toSorted((a, b) => a.formerNames.length - b.formerNames.length || byName(a, b));
  return oldestFirst
    .filter(({ name, formerNames }) => {
      // Two items can share a former name, for example if a handler was split. That alone does not connect them.
      const names = [name, ...formerNames.filter((each) => current.has(each))];
      const isFirst = !names.some((each) => seen.has(each));
      for (const each of names) seen.add(each);
      return isFirst;
    })
    .sort(byName);
}

type ActiveSchedule = Renamed & {
  readonly settings: ScheduleSettings;
  readonly encodedInput: string | undefined;
};

/** Returns the declared schedules that run if these services receive new calls, sorted by name. */
export function activeSchedules(services: readonly ServiceManifest[]): ActiveSchedule[] {
  return dedupeByFormerNames(
    services.flatMap(({ name: service, handlers }) =>
      handlers.flatMap(({ name: handler, renamedFrom: formerHandlers = [], schedules = [], certain }) =>
        schedules.map(({ name, renamedFrom = [], ...fields }, index) => ({
          name: declaredScheduleName(service, handler, name),
          formerNames: [
            ...[renamedFrom].flat(),
            ...formerHandlers.map((former) => (name === undefined ? former : `${former}/${name}`)),
          ],
          settings: { ...fields, service, handler },
          encodedInput: certain?.encodedScheduleInputs?.[index] ?? undefined,
        })),
      ),
    ),
  );
}

/** Returns true if a renamed version of the handler subscribes to the event. */
export function hasRenamedSubscriber(
  services: readonly ServiceManifest[],
  { service, handler }: { readonly service: string; readonly handler: string },
  event: string,
): boolean {
  return services.some(({ handlers }) =>
    handlers.some(
      ({ on = [], renamedFrom = [] }) => on.includes(event) && renamedFrom.includes(`${service}/${handler}`),
    ),
  );
}
