/** The `/tags` routes, which show where the tags on new invocations come from, and manage operator-defined tag paths. */

import {
  formatJsonPath,
  HoldfastError,
  JSON_PATH_RULE_TEXT,
  parseJsonPath,
  truncateText,
} from "@holdfast/protocol";

import { invalidRequest, readFields, recordOf, required, text } from "../../../base/index.ts";
import { requireHandler, requireService, rejectionToError } from "../../../ingress/index.ts";
import { requireTagName } from "../../operations/invocations/invocation-search.ts";
import { listTagInfos } from "../../operations/search/registry-search.ts";
import { jsonBody, readQuery, type AdminResponse, type AdminRequest } from "../request-context.ts";

const DISPLAY_LENGTH = 100;

export function listTagPaths(exchange: AdminRequest): AdminResponse {
  const { service } = readQuery(exchange, "service");
  return { body: { items: listTagInfos(exchange.engine.tables, service) } };
}

export async function putTagPaths(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), { service: text, handler: text, paths: recordOf(text) });
  const service = required(input.service, "service");
  const { handler } = input;
  const known = requireService(exchange.engine.tables, service);
  if (handler !== undefined) requireHandler(known, handler);
  const paths = [...required(input.paths, "paths")].map(([name, path]) => {
    const parsed = parseJsonPath(path);
    if (parsed === undefined)
      throw invalidRequest(`"${truncateText(path, DISPLAY_LENGTH)}" is not ${JSON_PATH_RULE_TEXT}`, {
        field: "paths",
      });
    return [requireTagName(name, "paths"), formatJsonPath(parsed)] as const;
  });
  if (paths.length === 0) throw invalidRequest('"paths" must contain at least one tag', { field: "paths" });
  return change(exchange, service, handler, Object.fromEntries(paths));
}

/** Removes an operator-defined tag path, even if its service has been removed. */
export async function deleteTagPath(exchange: AdminRequest): Promise<AdminResponse> {
  const input = readQuery(exchange, "service", "handler", "name");
  const [service, name] = [required(input.service, "service"), required(input.name, "name")];
  const { handler } = input;
  const isSet = exchange.engine.tables.tagPaths.some(
    (each) => each.service === service && each.handler === handler && each.name === name,
  );
  if (isSet) return change(exchange, service, handler, { [name]: null });
  throw new HoldfastError("tag-not-found", {
    name: truncateText(name, DISPLAY_LENGTH),
    target: truncateText(handler === undefined ? service : `${service}/${handler}`, DISPLAY_LENGTH),
  });
}

/** Sets or removes tag paths, and responds with all tags of the service. */
async function change(
  { engine }: AdminRequest,
  service: string,
  handler: string | undefined,
  paths: Readonly<Record<string, string | null>>,
): Promise<AdminResponse> {
  const outcome = await engine.propose({ kind: "set-tag-paths", service, handler, paths });
  if (!outcome.ok) throw rejectionToError(outcome, { service });
  return { body: { items: listTagInfos(engine.tables, service) } };
}
