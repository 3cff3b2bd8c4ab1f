/** Sets up authentication from the configuration. Invalid settings fail at startup. */

import { type Clock, isLoopbackAddress } from "../../base/index.ts";
import {
  type Authenticate,
  clientIpResolver,
  createAuthenticator,
  createTokenRejectionLog,
  fetchJson,
  parseJwtAlgorithm,
  type JwtAlgorithm,
  jwtAlgorithms,
  type JwtRules,
  JwtVerifier,
  JwksCache,
  StaticTokens,
  type TokenVerifier,
} from "../../ingress/index.ts";
import { cidrMatcher } from "../../runtime/index.ts";
import { invalidSetting, type Config } from "./config.ts";

/** Returns undefined if authentication is off. Throws `config-invalid`. */
export function createAuthentication(
  values: Config,
  clock: Pick<Clock, "now" | "elapsed">,
  onWarning: (message: string) => void,
): Authenticate | undefined {
  if (values["ingress.auth"] === "off") return undefined;
  const onRejected = createTokenRejectionLog(() => clock.elapsed(), onWarning);
  const verifier: TokenVerifier =
    values["ingress.auth"] === "token"
      ? new StaticTokens(values["ingress.tokens"], onRejected)
      : jwtVerifier(values, clock, { onWarning, onRejected });
  return createAuthenticator({
    verifier,
    principalRateMax: values["ingress.principalRateMax"],
    failuresMax: values["ingress.authFailuresMax"],
    addressOf: clientIpResolver(cidrMatcher(values["ingress.trustedProxies"], "ingress.trustedProxies")),
    now: () => clock.now(),
  });
}

/** Static tokens belong to the operator's own programs by default, whereas an issuer also gives JWTs to end users. */
export function trustedPrincipalMatcher(values: Config): (principal: string) => boolean {
  const listed = values["ingress.backends"];
  return (principal) =>
    listed.length === 0 ? values["ingress.auth"] === "token" : listed.includes(principal);
}

function jwtVerifier(
  values: Config,
  clock: Pick<Clock, "now" | "elapsed">,
  listeners: { readonly onWarning: (message: string) => void; readonly onRejected: (reason: string) => void },
): JwtVerifier {
  const url = keysUrl(values["ingress.jwt.jwksUrl"]);
  const rules: JwtRules = {
    issuer: values["ingress.jwt.issuer"],
    audiences: values["ingress.jwt.audiences"],
    algorithms: values["ingress.jwt.algorithms"].map(algorithm),
    clockSkewMs: values["ingress.jwt.clockSkew"],
  };
  if (rules.issuer === "")
    throw invalidSetting("ingress.jwt.issuer", "it is required when ingress.auth is jwt");
  if (rules.audiences.length === 0)
    throw invalidSetting(
      "ingress.jwt.audiences",
      "at least one audience is required when ingress.auth is jwt",
    );
  if (rules.algorithms.length === 0)
    throw invalidSetting("ingress.jwt.algorithms", "at least one algorithm is required");
  const { onWarning, onRejected } = listeners;
  const keys = new JwksCache({ fetchKeys: () => fetchJson(url), elapsed: () => clock.elapsed(), onWarning });
  return new JwtVerifier(rules, keys, () => clock.now(), onRejected);
}

/**
 * Parses the JWKS URL. It must use TLS or point to this machine, because an attacker who impersonates the issuer could sign
 * any token.
 */
function keysUrl(text: string): URL {
  const key = "ingress.jwt.jwksUrl";
  const url = URL.parse(text);
  if (url === null)
    throw invalidSetting(key, "it must be the URL of the issuer's key set when ingress.auth is jwt");
  if (url.username !== "" || url.password !== "")
    throw invalidSetting(key, "it must not contain a user name or password");
  if (url.protocol === "https:" || (url.protocol === "http:" && isLoopbackAddress(url.hostname))) return url;
  throw invalidSetting(key, "it must start with https://");
}

function algorithm(name: string): JwtAlgorithm {
  const known = parseJwtAlgorithm(name);
  if (known !== undefined) return known;
  throw invalidSetting("ingress.jwt.algorithms", `"${name}" is not one of ${jwtAlgorithms.join(", ")}`);
}
