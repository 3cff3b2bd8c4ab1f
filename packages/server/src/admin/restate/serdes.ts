/**
 * `POST /internal/services/{service}/serdes/{encode|decode}/{serde}`: asks the service's SDK to convert JSON to the bytes that
 * its handlers use, or bytes to JSON for display.
 */

import { HoldfastError, isRestateEndpoint } from "@holdfast/protocol";

import { param, queryText } from "../routes/request-context.ts";
import type { RestateResponse, RestateExchange } from "./request-context.ts";
import { RestateRefusal, unsupportedError } from "./restate-errors.ts";

const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";
/** The status that an SDK returns for data that its serde does not accept. */
const UNPROCESSABLE = 422;

export async function handleSerdeRequest(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine, body } = exchange;
  const direction = param(exchange, "direction");
  if (direction !== "encode" && direction !== "decode")
    throw new RestateRefusal(400, `The direction must be encode or decode, not "${direction}"`);
  const service = param(exchange, "service");
  const serde = readSerde(param(exchange, "serde"));
  const deployment = deploymentOf(exchange, service);
  const path = `/serdes/${service}/${direction}/${serde.map(encodeURIComponent).join("/")}`;
  const response = await engine.postToDeployment(deployment, path, body);
  if (response.status !== 200)
    throw sdkRejection(response.status, `${service}/${serde.join("/")}`, direction);
  // Respond only as JSON or plain bytes, regardless of the endpoint's content type, so that a browser never executes the
  // response.
  const isJson = direction === "decode" || response.headers["content-type"] === JSON_TYPE;
  return { bytes: response.body, contentType: isJson ? JSON_TYPE : BYTES_TYPE };
}

/** Splits the name into path segments. */
function readSerde(name: string): string[] {
  const parts = name.split("/");
  if (parts.some((part) => part === "" || part === "." || part === ".."))
    throw new RestateRefusal(400, `"${name.slice(0, 100)}" is not a valid serde name`);
  return parts;
}

/** Returns the requested deployment, or the service's newest deployment. */
function deploymentOf(exchange: RestateExchange, service: string): string {
  const { tables } = exchange.engine;
  const known = tables.service(service);
  const id = queryText(exchange, "deployment") ?? known?.deployment;
  const row = id === undefined ? undefined : tables.deployments.get(id);
  if (id !== undefined && row === undefined)
    throw new HoldfastError("deployment-not-found", { deploymentId: id });
  if (row?.manifest.services.some(({ name }) => name === service) !== true)
    throw new HoldfastError("service-not-found", { service });
  if (!isRestateEndpoint(row.manifest))
    throw unsupportedError("serdes for services that do not use a Restate SDK");
  return row.id;
}

function sdkRejection(status: number, serde: string, direction: string): RestateRefusal {
  if (status === UNPROCESSABLE)
    return new RestateRefusal(UNPROCESSABLE, `The serde "${serde}" cannot ${direction} this value`);
  return new RestateRefusal(
    500,
    status === 404
      ? `The deployment has no serde "${serde}" that supports previews`
      : `The deployment responded with status ${status} to a request to ${direction} with the serde "${serde}"`,
  );
}
