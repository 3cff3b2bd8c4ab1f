/** Exchanges Slipway's AWS credentials for logins to Amazon ECR, and renews them on use. */

import {
  AwsCredentialsError,
  findAwsCredentials,
  signAwsRequest,
  type AwsCredentialProvider,
} from "@holdfast/server";
import { z } from "zod";

import { errorSummary } from "../model/error-messages.ts";
import { RegistryUnavailableError, type RegistryCredentials } from "../model/interfaces/images.ts";
import { imageAuthError, readOciDocument, tryParseJsonBytes } from "./manifests.ts";
import { registryTransport } from "./registry-transport.ts";

const REQUEST_MS = 10_000;
/** The delay after a failed renewal, while the previous login is still valid. */
const RETRY_MS = 5 * 60_000;
/** A login is valid for every registry that the role can access, so these patterns must match only AWS's own hosts. */
const IPV4_HOST =
  /^\d{12}\.dkr\.(ecr|ecr-fips)\.((?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+)\.(amazonaws\.(?:com|com\.cn|eu))$/;
const DUAL_STACK_HOST =
  /^\d{12}\.dkr-(ecr|ecr-fips)\.([a-z]{2}(?:-[a-z]+)+-\d+)\.on\.(aws|amazonwebservices\.com\.cn)$/;
const HEADERS = {
  "content-type": "application/x-amz-json-1.1",
  "x-amz-target": "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken",
};

const tokenBody = z.object({
  authorizationData: z.array(z.object({ authorizationToken: z.string(), expiresAt: z.number() })),
});
const errorBody = z.object({ __type: z.string().regex(/^[\w.#]{1,200}$/) });

type Environment = Readonly<Record<string, string | undefined>>;

interface EcrApi {
  readonly region: string;
  readonly endpoint: string;
}

/** Times are in milliseconds since the epoch. */
interface EcrLogin {
  readonly credentials: RegistryCredentials;
  readonly renewAt: number;
  readonly expiresAt: number;
}

/** Returns the API that issues logins for a registry, or undefined if the registry is not a private ECR registry. */
export function findEcrApi(registry: string): EcrApi | undefined {
  const host = registry.toLowerCase().replace(/:443$/, "");
  const dualStack = DUAL_STACK_HOST.exec(host);
  const [, service, region, domain] = dualStack ?? IPV4_HOST.exec(host) ?? [];
  if (region === undefined) return undefined;
  if (dualStack !== null) return { region, endpoint: `https://${service}.${region}.api.${domain}` };
  return { region, endpoint: `https://${service === "ecr" ? "api.ecr" : service}.${region}.${domain}` };
}

export class EcrLogins {
  readonly #environment: Environment;
  readonly #now: () => number;
  /** Both maps are keyed by endpoint. */
  readonly #logins = new Map<string, EcrLogin>();
  readonly #renewals = new Map<string, Promise<EcrLogin>>();

  constructor(environment: Environment, now: () => number = Date.now) {
    this.#environment = environment;
    this.#now = now;
  }

  /** Returns true if the registry is in ECR and AWS credentials are configured, even invalid ones. Sends no request. */
  covers(registry: string): boolean {
    const api = findEcrApi(registry);
    try {
      return api !== undefined && this.#findProvider(api) !== undefined;
    } catch {
      return true;
    }
  }

  /** @throws TerminalError "registry_denied", or RegistryUnavailableError for transient failures. */
  async find(registry: string): Promise<RegistryCredentials | undefined> {
    const api = findEcrApi(registry);
    if (api === undefined || !this.covers(registry)) return undefined;
    const { endpoint } = api;
    const known = this.#logins.get(endpoint);
    if (known !== undefined && this.#now() < known.renewAt) return known.credentials;
    const renewal =
      this.#renewals.get(endpoint) ?? this.#renew(api, known).finally(() => this.#renewals.delete(endpoint));
    this.#renewals.set(endpoint, renewal);
    return (await renewal).credentials;
  }

  #findProvider({ region }: EcrApi): AwsCredentialProvider | undefined {
    return findAwsCredentials({ environment: this.#environment, region, useProxy: true });
  }

  async #renew(api: EcrApi, previous: EcrLogin | undefined): Promise<EcrLogin> {
    const login = await this.#request(api).catch((error: unknown) => {
      const now = this.#now();
      if (previous !== undefined && now < previous.expiresAt)
        return { ...previous, renewAt: Math.min(now + RETRY_MS, previous.expiresAt) };
      const message = `Cannot log in to ECR in ${api.region}: ${errorSummary(error)}`;
      const isTransient =
        error instanceof AwsCredentialsError ? error.isTransient : error instanceof RegistryUnavailableError;
      throw isTransient ? new RegistryUnavailableError(message) : imageAuthError(message);
    });
    this.#logins.set(api.endpoint, login);
    return login;
  }

  async #request(api: EcrApi): Promise<EcrLogin> {
    const { AWS_ENDPOINT_URL_ECR: specific, AWS_ENDPOINT_URL: general } = this.#environment;
    const url = URL.parse(specific?.trim() || general?.trim() || api.endpoint);
    if (url === null || !/^https?:$/.test(url.protocol))
      throw new Error("AWS_ENDPOINT_URL_ECR or AWS_ENDPOINT_URL is not an HTTP or HTTPS URL.");
    const keys = await this.#findProvider(api)?.();
    if (keys === undefined) throw new Error("no AWS credentials are configured.");
    const call = { service: "ecr", region: api.region, method: "POST", url, headers: HEADERS, body: "{}" };
    const { status, json } = await this.#post(url, await signAwsRequest(keys, call), call.body);
    if (status !== 200) throw responseError(url, status, json);
    const [token] = tokenBody.safeParse(json).data?.authorizationData ?? [];
    const decoded = Buffer.from(token?.authorizationToken ?? "", "base64").toString();
    const [, username, password] = /^([^:]+):(.+)$/.exec(decoded) ?? [];
    if (token === undefined || username === undefined || password === undefined)
      throw new RegistryUnavailableError(`${url.host} did not return a login.`);
    const expiresAt = token.expiresAt * 1_000;
    // The second half of the lifetime is for the copies in build Jobs and pull secrets, and for outages.
    return { credentials: { username, password }, expiresAt, renewAt: (this.#now() + expiresAt) / 2 };
  }

  async #post(
    url: URL,
    headers: Readonly<Record<string, string>>,
    body: string,
  ): Promise<{ readonly status: number; readonly json: unknown }> {
    const request = {
      method: "POST",
      headers,
      body: Buffer.from(body),
      signal: AbortSignal.timeout(REQUEST_MS),
    };
    try {
      const response = await registryTransport({}, this.#environment)(url, request);
      const bytes = (await readOciDocument(response.body ?? [])) ?? new Uint8Array();
      return { status: response.status, json: tryParseJsonBytes(bytes) };
    } catch (error) {
      const reason = request.signal.aborted ? `no response for ${REQUEST_MS / 1_000} s` : errorSummary(error);
      throw new RegistryUnavailableError(`${url.host} is unreachable: ${reason}.`);
    }
  }
}

/** Omits the response's message, because AWS quotes the session token if it rejects a signature. */
function responseError({ host }: URL, status: number, json: unknown): Error {
  const type = errorBody.safeParse(json).data?.["__type"].split("#").at(-1);
  const message = `${host} responded with ${status}${type === undefined ? "" : ` (${type})`}.`;
  // AWS_ENDPOINT_URL may name another S3 store, which responds with 501 (Not Implemented).
  return (status >= 500 && status !== 501) ||
    status === 408 ||
    status === 429 ||
    type === "ThrottlingException"
    ? new RegistryUnavailableError(message)
    : new Error(`${message} Slipway's AWS credentials must be valid and allow ecr:GetAuthorizationToken.`);
}
