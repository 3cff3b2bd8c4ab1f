/** The `/tags` routes, which show where the tags on new invocations come from, and manage operator-defined tag paths. */

import { formatJsonPath, HoldfastError, JSON_PATH_RULE, parseJsonPath, shortText } from "@holdfast/protocol";

import { invalid, readFields, record, required, text } from "../http/json-request.ts";
import { findHandler, findService } from "../ingress/addressing.ts";
import { refusalOf } from "../ingress/outcome.ts";
import { jsonOf, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { tagName } from "./invocations/invocation-search.ts";
import { tagInfos } from "./search/tags.ts";

const SHOWN_LENGTH = 100;

export function listTags(exchange: AdminExchange): AdminAnswer {
  const { service } = readQuery(exchange, "service");
  return { body: { items: tagInfos(exchange.engine.tables, service) } };
}

export async function putTags(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), { service: text, handler: text, paths: record(text) });
  const service = required(given.service, "service");
  const { handler } = given;
  const known = findService(exchange.engine.tables, service);
  if (handler !== undefined) findHandler(known, handler);
  const paths = [...required(given.paths, "paths")].map(([name, path]) => {
    const parsed = parseJsonPath(path);
    if (parsed === undefined)
      throw invalid(`"${shortText(path, SHOWN_LENGTH)}" is not ${JSON_PATH_RULE}`, { field: "paths" });
    return [tagName(name, "paths"), formatJsonPath(parsed)] as const;
  });
  if (paths.length === 0) throw invalid('"paths" must contain at least one tag', { field: "paths" });
  return change(exchange, service, handler, Object.fromEntries(paths));
}

/** Removes an operator-defined tag path, even if its service has been removed. */
export async function deleteTag(exchange: AdminExchange): Promise<AdminAnswer> {
  const given = readQuery(exchange, "service", "handler", "name");
  const [service, name] = [required(given.service, "service"), required(given.name, "name")];
  const { handler } = given;
  const isSet = exchange.engine.tables.tagPaths.some(
    (each) => each.service === service && each.handler === handler && each.name === name,
  );
  if (isSet) return change(exchange, service, handler, { [name]: null });
  throw new HoldfastError("tag-not-found", {
    name: shortText(name, SHOWN_LENGTH),
    target: shortText(handler === undefined ? service : `${service}/${handler}`, SHOWN_LENGTH),
  });
}

/** Sets or removes tag paths, and responds with all tags of the service. */
async function change(
  { engine }: AdminExchange,
  service: string,
  handler: string | undefined,
  paths: Readonly<Record<string, string | null>>,
): Promise<AdminAnswer> {
  const outcome = await engine.propose({ kind: "set-tag-paths", service, handler, paths });
  if (!outcome.ok) throw refusalOf(outcome, { service });
  return { body: { items: tagInfos(engine.tables, service) } };
}
