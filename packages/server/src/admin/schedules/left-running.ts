/** Warns about declared schedules that keep running after a release replaces their code. */

import { type ScheduleRow, type Tables } from "@holdfast/engine";
import type { EndpointManifest } from "@holdfast/protocol";

import { calendarId } from "../../schedules/schedule-plan.ts";

/**
 * Warns about schedules that a release leaves running. A service that the release omits stays on its old deployment, along
 * with its schedules. If the release renamed the service, both the old and the new schedule fire.
 *
 * Returns a warning for each active schedule of an omitted service, in two cases: the service shares a deployment with a
 * service in the release, or the schedule resembles a new schedule in the release. `replaced` is the deployment that the
 * release overwrites.
 */
export function schedulesLeftRunning(
  tables: Tables,
  { services }: EndpointManifest,
  replaced?: string,
): string[] {
  const names = new Set(services.map(({ name }) => name));
  const superseded = new Set(services.map(({ name }) => tables.service(name)?.deployment));
  const added = new Set(
    services
      .filter(({ name }) => tables.service(name) === undefined)
      .flatMap(({ handlers }) => handlers)
      .flatMap(({ name, schedules = [] }) => schedules.map((each) => `${name} ${calendarId(each)}`)),
  );
  return [...tables.schedules.declared()].flatMap((row) => {
    if (row.declared === undefined || names.has(row.declared.service)) return [];
    const deployment = tables.service(row.declared.service)?.deployment;
    const isLeft =
      superseded.has(deployment) || added.has(`${row.declared.handler} ${calendarId(row.declared)}`);
    return isLeft && deployment !== replaced ? warningOf(tables, row) : [];
  });
}

/** Returns the warnings for a service that a rollback leaves on the newer deployment. */
export function schedulesOfService(tables: Tables, service: string): string[] {
  return [...tables.schedules.all(`${service}/`)].flatMap((row) => warningOf(tables, row));
}

function warningOf(tables: Tables, { name, declared, ended, paused }: Readonly<ScheduleRow>): string[] {
  if (declared === undefined || ended !== undefined || paused !== undefined) return [];
  return [
    `The schedule ${name} keeps running on ${tables.service(declared.service)?.deployment}, which still serves ${declared.service}. ` +
      `If that service was renamed or removed, run: holdfast schedules pause ${name}`,
  ];
}
