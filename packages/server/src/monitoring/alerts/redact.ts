/** Removes a receiver's secrets from its response. Error pages often echo the request's URL, headers or body. */

import type { AlertReceiver } from "./receivers.ts";

/**
 * URL parts shorter than this are not redacted on their own, because they also occur in ordinary text. They are redacted
 * only as part of the whole path or parameter.
 */
const PART_LENGTH_MIN = 6;
/** Fixed parts of the products' URLs that also occur in their error messages. */
const PUBLIC_WORDS = /^(services|webhooks?|spaces|messages|workflows|triggers|manual|invoke|enqueue)$/i;

export function redactSecrets(
  text: string,
  { url, credentials, routingKey, signingKeys }: AlertReceiver,
): string {
  const parameters = url.search.slice(1).split("&");
  const values = parameters.map((pair) => pair.slice(pair.indexOf("=") + 1));
  const [user = "", password = ""] = credentials?.split(/:(.*)/s) ?? [];
  const parts = [...url.pathname.split("/"), ...values, user];
  const secrets = [
    url.hostname,
    url.pathname === "/" ? "" : url.pathname,
    ...parameters,
    ...parts.filter((part) => part.length >= PART_LENGTH_MIN && !PUBLIC_WORDS.test(part)),
    password,
    Buffer.from(credentials ?? "").toString("base64"),
    routingKey ?? "",
    ...signingKeys.map((key) => key.toString("base64")),
  ];
  const spellings = secrets.filter((secret) => secret !== "").flatMap(spellingsOf);
  const pattern = spellings.toSorted((a, b) => b.length - a.length).map(regExpSource);
  return text.replace(new RegExp(pattern.join("|"), "gi"), "(secret)");
}

function regExpSource(text: string): string {
  return text.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
}

function spellingsOf(secret: string): string[] {
  const decoded = new URLSearchParams(`value=${secret.replaceAll(/[&+]/g, encodeURIComponent)}`).get("value");
  return [secret, decoded ?? secret].flatMap((text) => {
    const inJson = JSON.stringify(text).slice(1, -1);
    return [text, encodeURIComponent(text), inJson, inJson.replaceAll("/", "\\/")];
  });
}
