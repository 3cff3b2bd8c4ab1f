import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Readable for nobody else. */
const PRIVATE_MODE = 0o600;
const ACCOUNT_FILE = "account.key";

export interface AuthorityOptions {
  /** URL of the directory of an ACME server (RFC 8555). */
  readonly server: string;
  /** Gets the authority's warnings about certificates that are about to expire. */
  readonly email: string;
  /** For the account's private key. */
  readonly folder: string;
  /** Has `answer` served at /.well-known/acme-challenge/TOKEN of the host name, or with undefined not any more. */
  readonly answerChallenge: (token: string, answer: string | undefined) => Promise<void>;
}

/** Gets certificates from an authority that speaks ACME, such as Let's Encrypt. It asks the host name itself, by HTTP. */
export class CertificateAuthority {
  readonly #options: AuthorityOptions;

  constructor(options: AuthorityOptions) {
    this.#options = options;
  }

  /** Returns the certificate with its chain and its private key as PEM. Waits as long as the authority's rate limits ask for. */
  async order(host: string): Promise<string> {
    const { server, email, answerChallenge } = this.#options;
    const { default: acme } = await import("acme-client"); // Only who needs it loads it.
    const accountKey = await this.#accountKey(() => acme.crypto.createPrivateEcdsaKey());
    const client = new acme.Client({ directoryUrl: server, accountKey });
    const [key, csr] = await acme.crypto.createCsr(
      { altNames: [host] },
      await acme.crypto.createPrivateEcdsaKey(),
    );
    const certificate = await client.auto({
      csr,
      email,
      termsOfServiceAgreed: true,
      challengePriority: ["http-01"],
      skipChallengeVerification: true, // This machine may not reach itself by its public name.
      challengeCreateFn: (_, { token }, answer) => answerChallenge(token, answer),
      challengeRemoveFn: (_, { token }) => answerChallenge(token, undefined),
    });
    return `${certificate.trim()}\n${key.toString()}`;
  }

  async #accountKey(create: () => Promise<Uint8Array>): Promise<string> {
    const path = join(this.#options.folder, ACCOUNT_FILE);
    if (!existsSync(path)) writeFileSync(path, await create(), { mode: PRIVATE_MODE });
    return readFileSync(path, "utf8");
  }
}
