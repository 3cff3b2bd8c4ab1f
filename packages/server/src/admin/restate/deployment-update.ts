/**
 * `PATCH /deployments/{id}`: changes the address and headers of a deployment. It is meant for pinned invocations that cannot
 * continue at the old address. New code needs a new deployment.
 */

import { IN_PROCESS_SCHEME, type DeploymentRow, type Tables } from "@holdfast/engine";
import { isRestateEndpoint, type EndpointManifest } from "@holdfast/protocol";

import { boolean, invalidRequest, record, text } from "../../base/index.ts";
import { rejectionError } from "../../ingress/index.ts";
import { requireDeployment } from "../operations/deployments/deployment-lookup.ts";
import { readUrl } from "../operations/deployments/registration.ts";
import { protocolVersionRange, restateDeployment } from "../operations/restate-views/deployment-view.ts";
import { param, type AdminExchange } from "../routes/exchange.ts";
import { readHeaders, rejectChangedTypes, deploymentServices } from "./deployments.ts";
import type { RestateResponse, RestateExchange } from "./exchange.ts";
import { readRequest } from "./request.ts";
import { RestateRefusal } from "./restate-errors.ts";

const UPDATE_FIELDS = {
  uri: text,
  additional_headers: record(text),
  use_http_11: boolean,
  use_lambda: boolean,
  overwrite: boolean,
  dry_run: boolean,
};

export async function updateDeployment(exchange: RestateExchange): Promise<RestateResponse> {
  const { tables } = exchange.engine;
  const { id } = requireMovable(tables, param(exchange, "id"));
  const shown = await changeDeployment(exchange, id, readUpdate(exchange));
  return { body: { ...restateDeployment(shown), services: deploymentServices(tables, shown) } };
}

/** Updates the deployment and returns the new row. A dry run returns the row without storing it. */
export async function changeDeployment(
  { engine, deployments }: Pick<AdminExchange, "engine" | "deployments">,
  idOrPrefix: string,
  input: DeploymentUpdate,
): Promise<Readonly<DeploymentRow>> {
  const { tables } = engine;
  const { id } = requireMovable(tables, idOrPrefix);
  return deployments.change(
    () => requireMovable(tables, id),
    async (row) => {
      const { url = row.url, headers = row.headers, isOverwriting } = input;
      const found = await engine.discover(url, headers, {
        http11Only: input.http11Only,
        isLambda: input.isLambda ?? row.manifest.restate?.lambda !== undefined,
      });
      rejectOtherProtocol(row, found);
      if (!isOverwriting) rejectLostHandlers(row, found);
      // The services stay as registered, but the protocol is taken from the endpoint's response.
      const manifest = isOverwriting ? found : { ...found, services: row.manifest.services };
      return async () => {
        if (isOverwriting) rejectChangedTypes(tables, found);
        if (input.isDryRun) return { ...row, url, headers, manifest };
        const outcome = await engine.propose({ kind: "update-deployment", id, url, headers, manifest });
        if (!outcome.ok) throw rejectionError(outcome, { deploymentId: id, url });
        return requireDeployment(tables, id);
      };
    },
  );
}

export type DeploymentUpdate = {
  /** In this and the following fields, undefined means unchanged. */
  readonly url: string | undefined;
  readonly headers: Readonly<Record<string, string>> | undefined;
  readonly http11Only: boolean;
  readonly isLambda: boolean | undefined;
  readonly isOverwriting: boolean;
  readonly isDryRun: boolean;
};

function readUpdate(exchange: RestateExchange): DeploymentUpdate {
  return readRequest(exchange, UPDATE_FIELDS, ({ uri, additional_headers: headers, ...input }) => ({
    url: uri === undefined ? undefined : readUrl(uri, "uri", true),
    headers: headers === undefined ? undefined : readHeaders(headers),
    http11Only: input.use_http_11 ?? false,
    isLambda: input.use_lambda,
    isOverwriting: input.overwrite ?? false,
    isDryRun: input.dry_run ?? false,
  }));
}

function requireMovable(tables: Tables, id: string): Readonly<DeploymentRow> {
  const row = requireDeployment(tables, id);
  if (row.url.startsWith(IN_PROCESS_SCHEME))
    throw invalidRequest(`${row.id} runs in the server process and has no address to change`);
  return row;
}

/** Rejects a different protocol, because existing journals were written with the old one. */
function rejectOtherProtocol({ id, manifest }: Readonly<DeploymentRow>, found: EndpointManifest): void {
  const [before, now] = [protocolVersionRange(manifest), protocolVersionRange(found)];
  const isSame =
    before.min_protocol_version === now.min_protocol_version &&
    before.max_protocol_version === now.max_protocol_version &&
    isRestateEndpoint(manifest) === isRestateEndpoint(found);
  if (isSame) return;
  throw new RestateRefusal(
    400,
    `${id} supports protocol versions ${before.min_protocol_version} to ${before.max_protocol_version}, but the new endpoint supports ${now.min_protocol_version} to ${now.max_protocol_version}. Register the endpoint as a separate deployment`,
    "META0016",
  );
}

/** Rejects the change if handlers are missing, because invocations may be pinned to them. */
function rejectLostHandlers({ id, manifest }: Readonly<DeploymentRow>, found: EndpointManifest): void {
  for (const service of manifest.services) {
    const now = found.services.find(({ name, kind }) => name === service.name && kind === service.kind);
    const lost = service.handlers.find(
      ({ name, kind }) => now?.handlers.some((each) => each.name === name && each.kind === kind) !== true,
    );
    if (lost === undefined) continue;
    throw new RestateRefusal(
      409,
      `The new endpoint does not have ${service.name}/${lost.name}, which ${id} serves. Set "overwrite" to update the deployment anyway`,
    );
  }
}
