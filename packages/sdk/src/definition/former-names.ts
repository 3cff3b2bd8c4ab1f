/**
 * Implements the option `renamedFrom`. An endpoint also serves a handler under its former names, so that everything that
 * refers to such a name reaches the new code: calls, open batches, webhooks, Kafka subscriptions and run-time schedules.
 */
import {
  FORMER_NAMES_MAX,
  HANDLER_NAME_PATTERN,
  isReservedName,
  SERVICE_NAME_PATTERN,
  type HandlerManifest,
  type ServiceManifest,
} from "@holdfast/protocol";

import { describeArg, UsageError } from "../errors.ts";
import type { ExecutionOptions } from "./execution-options.ts";

type Named = { readonly name: string; readonly kind: string; readonly options: ExecutionOptions };

/** Returns the former names of a handler, as "service/handler". Throws a UsageError if an option is invalid. */
export function listFormerNames(handler: Named, { name, kind, options }: Named): string[] {
  const serviceOption = handler.kind === "run" ? handler.options.renamedFrom : options.renamedFrom;
  const services = parseNames(serviceOption, `"${name}"`, "service");
  if (kind !== "service" && services.length > 0)
    throw new UsageError(
      `The ${kind} "${name}" cannot have the option renamedFrom, because its state is stored under its name. ` +
        "Keep the former definition, and move its on and schedule options to the new one in one release.",
    );
  const current = `${name}/${handler.name}`;
  const handlers = parseNames(handler.options.renamedFrom, `"${current}"`, "handler");
  const names = [name, ...services]
    .flatMap((service) => [handler.name, ...handlers].map((each) => `${service}/${each}`))
    .slice(1);
  if (names.length > FORMER_NAMES_MAX)
    throw new UsageError(`"${current}" has more than ${FORMER_NAMES_MAX} former names. Remove the oldest.`);
  return names;
}

function parseNames(option: unknown, subject: string, what: "service" | "handler"): string[] {
  return [option ?? []].flat().map((name: unknown) => {
    if (
      typeof name === "string" &&
      (what === "handler"
        ? HANDLER_NAME_PATTERN.test(name)
        : SERVICE_NAME_PATTERN.test(name) && !isReservedName(name))
    )
      return name;
    throw new UsageError(
      `renamedFrom of ${subject} must be the former name of the ${what}, but is ${describeArg(name)}.`,
    );
  });
}

/** Adds the former names to manifests. Throws a UsageError if a former name is in use. */
export function manifestsWithFormerNames(services: readonly ServiceManifest[]): readonly ServiceManifest[] {
  const all = new Map(services.map((each) => [each.name, { owner: each, handlers: [...each.handlers] }]));
  for (const owner of services) {
    for (const { on: _on, schedules: _schedules, renamedFrom = [], ...handler } of owner.handlers) {
      const current = `${owner.name}/${handler.name}`;
      for (const former of renamedFrom) {
        const [service = "", name = ""] = former.split("/");
        const entry = all.get(service) ?? { owner, handlers: [] as HandlerManifest[] };
        all.set(service, entry);
        if (entry.owner !== owner || entry.handlers.some((each) => each.name === name))
          throw new UsageError(
            `"${current}" cannot be renamed from "${former}", because this endpoint already uses the name "${entry.owner === owner ? former : service}".`,
          );
        entry.handlers.push({ ...handler, name, documentation: `The former name of ${current}.` });
      }
    }
  }
  return Array.from(all, ([name, { owner, handlers }]) => ({ ...owner, name, handlers }));
}
