import { createHash, generateKeyPairSync } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Authorization, Client, Order } from "acme-client";

import { AcmeRequests, notAcme, ofAccount, refusal, type Patience } from "./acme-requests.ts";
import { writePrivate } from "./certificate-files.ts";
import { OrderError } from "./order-failures.ts";

const ACCOUNT_FILE = "account.key";
const PATIENCE: Patience = { answerMs: 30_000, orderMs: 600_000, pauseMs: 1_000 };
/** Authorities that are known to sign only names of the public DNS. */
const PUBLIC_AUTHORITIES = /(^|\.)(letsencrypt\.org|zerossl\.com|pki\.goog)$/;

/** Where certificates are ordered, and for whom. */
export interface AuthoritySettings {
  /** URL of the directory of an ACME server (RFC 8555). */
  readonly server: string;
  /** Gets the authority's warnings about certificates that are about to expire. */
  readonly email: string;
  /** Binds the account to one that the user has with the authority. `hmacKey` is a secret, in Base64. */
  readonly binding?: { readonly kid: string; readonly hmacKey: string };
}

export interface AuthorityOptions extends AuthoritySettings {
  /** For the account's private key. */
  readonly folder: string;
  /** Has `answer` served at /.well-known/acme-challenge/TOKEN of the host name, or with undefined not any more. */
  readonly answerChallenge: (token: string, answer: string | undefined) => Promise<void>;
  readonly patience?: Patience;
}

/** Gets certificates from an authority that speaks ACME, such as Let's Encrypt. It asks the host name itself, by HTTP. */
export class CertificateAuthority {
  /** It may be a company's own, which signs internal names. */
  readonly isPrivate: boolean;
  /** Differs when the settings do, and does not give the binding's secret away. */
  readonly account: string;
  readonly #options: AuthorityOptions;
  /** Orders that begin together open the account once: a binding may be good for one use. */
  #opening: Promise<Client> | undefined;

  constructor(options: AuthorityOptions) {
    const { server, email, binding } = options;
    this.#options = options;
    this.isPrivate = !PUBLIC_AUTHORITIES.test(new URL(server).hostname);
    this.account = createHash("sha256")
      .update(JSON.stringify([server, email, binding]))
      .digest("hex")
      .slice(0, 12);
  }

  /** Returns the certificate with its chain and its private key as PEM. Waits for seconds; an `OrderError` tells of longer waits. */
  async order(host: string, signal = new AbortController().signal): Promise<string> {
    const { patience = PATIENCE, binding } = this.#options;
    try {
      return await this.#order(host, new AcmeRequests(patience, signal));
    } catch (error) {
      // The authority knows the secret, and its words are shown.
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
      const order = await settled(requests, finalized, again, "sign");
      if (order.status !== "valid") throw refusal(order.error);
      const certificate = await requests.step(async () => (await client.getCertificate(order)).trim());
      return `${certificate}\n${key.toString()}`;
    } catch (error) {
      // The authority may have signed, and counts that: the next order must not come soon.
      if (!(error instanceof OrderError) || error.trouble.kind !== "outage") throw error;
      throw new OrderError(error.message, { ...error.trouble, kind: "refused" });
    }
  }

  async #open(requests: AcmeRequests): Promise<Client> {
    const { server, email, binding, folder } = this.#options;
    const acme = await AcmeRequests.library();
    const path = join(folder, ACCOUNT_FILE);
    if (!existsSync(path)) writePrivate(path, newKey());
    const client = new acme.Client({
      directoryUrl: server,
      accountKey: readFileSync(path, "utf8"),
      ...(binding && { externalAccountBinding: binding }),
    });
    await requests
      .step(() => client.createAccount({ termsOfServiceAgreed: true, contact: [`mailto:${email}`] }))
      .catch((error: unknown) => Promise.reject(ofAccount(error)));
    return client;
  }

  /** Shows the authority that the host name leads here. This machine may not reach itself by that name, so it does not try first. */
  async #prove(
    client: Client,
    requests: AcmeRequests,
    authorization: Authorization,
    again: () => Promise<Authorization>,
  ): Promise<void> {
    const { answerChallenge } = this.#options;
    const challenge = challengeOf(authorization);
    await answerChallenge(challenge.token, await client.getChallengeKeyAuthorization(challenge));
    try {
      const answered = await requests.step(() => client.completeChallenge(challenge));
      if (answered.status === "valid") return;
      if (answered.status === "invalid") throw refusal(answered.error);
      const checked = await settled(requests, authorization, again, "check the host name");
      if (checked.status !== "valid") throw refusal(challengeOf(checked).error);
    } finally {
      await answerChallenge(challenge.token, undefined).catch(() => undefined);
    }
  }
}

function challengeOf({ challenges }: Authorization): Authorization["challenges"][number] {
  if (!Array.isArray(challenges)) throw notAcme("it has no challenges");
  const challenge = challenges.find(({ type }) => type === "http-01");
  if (challenge !== undefined) return challenge;
  const hint = "Have it allow the challenge http-01, or bring one with --certificates DIR.";
  throw new OrderError("The authority does not check host names by HTTP.", { kind: "refused", hint });
}

/** Asks again until the authority has done its `work`, well or not. */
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
  if (typeof state.status !== "string") throw notAcme("it has no status");
  return state;
}

function newKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}
