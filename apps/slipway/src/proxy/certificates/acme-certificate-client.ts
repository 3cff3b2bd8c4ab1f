import { generateKeyPairSync, hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Authorization, Client, Order } from "acme-client";

import { replaceFileSync } from "../../secrets/private-files.ts";
import {
  AcmeRequests,
  invalidAcmeResponseError,
  withAcmeAccountHint,
  acmeProblemError,
  type AcmeTimeouts,
} from "./acme-requests.ts";
import { OrderError } from "./order-failures.ts";

const ACCOUNT_FILE = "account.key";
const TIMEOUTS: AcmeTimeouts = { responseMs: 30_000, orderMs: 600_000, pauseMs: 1_000 };
/** The authorities that are known to sign only public DNS names. */
const PUBLIC_AUTHORITIES = /(^|\.)(letsencrypt\.org|zerossl\.com|pki\.goog)$/;

export interface AcmeSettings {
  /** URL of the directory of an ACME server (RFC 8555). */
  readonly server: string;
  /** The address that receives the authority's expiry warnings. */
  readonly email: string;
  /**
   * The external account binding, which links the ACME account to the user's existing account with the authority. `hmacKey`
   * is a Base64-encoded secret.
   */
  readonly binding?: { readonly kid: string; readonly hmacKey: string };
}

export interface AcmeOptions extends AcmeSettings {
  /** The directory for the account's private key. */
  readonly folder: string;
  /** Serves `response` at /.well-known/acme-challenge/TOKEN on the host name. Undefined stops serving it. */
  readonly setChallenge: (token: string, response: string | undefined) => Promise<void>;
  readonly timeouts?: AcmeTimeouts;
}

/** Orders certificates from an ACME authority, such as Let's Encrypt. The authority validates the host name over HTTP. */
export class AcmeCertificateClient {
  /** True unless the server is a known public authority. A private authority might issue certificates for internal names. */
  readonly isPrivate: boolean;
  /** A fingerprint of the settings. It does not reveal the binding's secret. */
  readonly account: string;
  readonly #options: AcmeOptions;
  /** The account creation in progress. Concurrent orders share it, because an external account binding may be single-use. */
  #opening: Promise<Client> | undefined;

  constructor(options: AcmeOptions) {
    const { server, email, binding } = options;
    this.#options = options;
    this.isPrivate = !PUBLIC_AUTHORITIES.test(new URL(server).hostname);
    this.account = hash("sha256", JSON.stringify([server, email, binding])).slice(0, 12);
  }

  /**
   * Returns the certificate, its chain and its private key as PEM. Waits if the authority requests a short delay. Throws an
   * `OrderError` if it requests a longer one.
   */
  async order(host: string, signal = new AbortController().signal): Promise<string> {
    const { timeouts = TIMEOUTS, binding } = this.#options;
    try {
      return await this.#order(host, new AcmeRequests(timeouts, signal));
    } catch (error) {
      // Redact the HMAC key. The authority may quote it in an error message, and those messages are shown to users.
      if (binding === undefined || !(error instanceof OrderError)) throw error;
      throw new OrderError(error.message.replaceAll(binding.hmacKey, "(secret)"), error.trouble);
    }
  }

  async #order(host: string, requests: AcmeRequests): Promise<string> {
    const acme = await AcmeRequests.library();
    const client = await (this.#opening ??= this.#open(requests).finally(() => (this.#opening = undefined)));
    const placed = await requests.step(() =>
      client.createOrder({ identifiers: [{ type: "dns", value: host }] }),
    );
    const authorizations = (): Promise<Authorization[]> => client.getAuthorizations(placed);
    const [authorization] = await requests.step(authorizations);
    if (authorization !== undefined && authorization.status !== "valid")
      await this.#prove(
        client,
        requests,
        authorization,
        async () => (await authorizations())[0] ?? authorization,
      );

    const [key, csr] = await acme.crypto.createCsr({ altNames: [host] }, newKey());
    const again = (): Promise<Order> => client.getOrder(placed);
    try {
      const finalized = await requests.step(() => client.finalizeOrder(placed, csr));
      const order = await settled(requests, finalized, again, "issue the certificate");
      if (order.status !== "valid") throw acmeProblemError(order.error);
      const certificate = await requests.step(async () => (await client.getCertificate(order)).trim());
      return `${certificate}\n${key.toString()}`;
    } catch (error) {
      // The authority may have issued the certificate, which counts against its rate limit, so back off as after a
      // rejection.
      if (!(error instanceof OrderError) || error.trouble.kind !== "outage") throw error;
      throw new OrderError(error.message, { ...error.trouble, kind: "refused" });
    }
  }

  async #open(requests: AcmeRequests): Promise<Client> {
    const { server, email, binding, folder } = this.#options;
    const acme = await AcmeRequests.library();
    const path = join(folder, ACCOUNT_FILE);
    if (!existsSync(path)) replaceFileSync(path, newKey());
    const client = new acme.Client({
      directoryUrl: server,
      accountKey: readFileSync(path, "utf8"),
      ...(binding && { externalAccountBinding: binding }),
    });
    await requests
      .step(() => client.createAccount({ termsOfServiceAgreed: true, contact: [`mailto:${email}`] }))
      .catch((error: unknown) => Promise.reject(withAcmeAccountHint(error)));
    return client;
  }

  /**
   * Completes the HTTP challenge, which proves to the authority that the host name points to this machine. Does not test the
   * challenge locally first, because this machine might be unable to reach itself by that name.
   */
  async #prove(
    client: Client,
    requests: AcmeRequests,
    authorization: Authorization,
    again: () => Promise<Authorization>,
  ): Promise<void> {
    const { setChallenge } = this.#options;
    const challenge = findChallenge(authorization);
    await setChallenge(challenge.token, await client.getChallengeKeyAuthorization(challenge));
    try {
      const responded = await requests.step(() => client.completeChallenge(challenge));
      if (responded.status === "valid") return;
      if (responded.status === "invalid") throw acmeProblemError(responded.error);
      const checked = await settled(requests, authorization, again, "validate the host name");
      if (checked.status !== "valid") throw acmeProblemError(findChallenge(checked).error);
    } finally {
      await setChallenge(challenge.token, undefined).catch(() => undefined);
    }
  }
}

function findChallenge({ challenges }: Authorization): Authorization["challenges"][number] {
  if (!Array.isArray(challenges)) throw invalidAcmeResponseError("it has no challenges");
  const challenge = challenges.find(({ type }) => type === "http-01");
  if (challenge !== undefined) return challenge;
  const hint =
    "Enable the http-01 challenge at the authority, or provide a certificate with --certificates DIR.";
  throw new OrderError("The certificate authority does not offer HTTP validation.", {
    kind: "refused",
    hint,
  });
}

/** Polls until the authority has finished `work`, successfully or not. */
async function settled<State extends { readonly status: string }>(
  requests: AcmeRequests,
  first: State,
  again: () => Promise<State>,
  work: string,
): Promise<State> {
  let state = first;
  for (let count = 1; ["pending", "processing", "ready"].includes(state.status); count++) {
    await requests.pause(count, work);
    state = await requests.step(again);
  }
  if (typeof state.status !== "string") throw invalidAcmeResponseError("it has no status");
  return state;
}

function newKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}
