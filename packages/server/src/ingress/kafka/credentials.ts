/** Converts a cluster's TLS and SASL properties to the options of the Kafka client. */

import { readFile } from "node:fs/promises";

import type { KafkaProperties } from "@holdfast/protocol";
import type { ConnectionOptions, SASLOptions } from "@platformatic/kafka";

import { brokerConfig } from "./properties.ts";

const TOKEN_REQUEST_MS = 10_000;

/** Reads certificate files on every call, so that a new connection uses renewed certificates. */
export async function loadKafkaCredentials(
  properties: KafkaProperties,
): Promise<Pick<ConnectionOptions, "tls" | "sasl">> {
  const { protocol, mechanism } = brokerConfig(properties);
  return {
    ...(protocol.endsWith("SSL") ? { tls: await tlsOf(properties) } : {}),
    ...(protocol.startsWith("SASL_")
      ? { sasl: saslOf(mechanism as SASLOptions["mechanism"], properties) }
      : {}),
  };
}

async function tlsOf(properties: KafkaProperties): Promise<NonNullable<ConnectionOptions["tls"]>> {
  const pem = async (name: string): Promise<string | undefined> => {
    const path = properties[`ssl.${name}.location`];
    return properties[`ssl.${name}.pem`] ?? (path === undefined ? undefined : await readFile(path, "utf8"));
  };
  const checksName = properties["ssl.endpoint.identification.algorithm"]?.toLowerCase() !== "none";
  return {
    ca: await pem("ca"),
    cert: await pem("certificate"),
    key: await pem("key"),
    passphrase: properties["ssl.key.password"],
    rejectUnauthorized: properties["enable.ssl.certificate.verification"]?.toLowerCase() !== "false",
    ...(checksName ? {} : { checkServerIdentity: () => undefined }),
  };
}

function saslOf(mechanism: SASLOptions["mechanism"], properties: KafkaProperties): SASLOptions {
  const { "sasl.username": username = "", "sasl.password": password = "" } = properties;
  if (mechanism !== "OAUTHBEARER") return { mechanism, username, password };
  const pairs = (properties["sasl.oauthbearer.extensions"] ?? "").matchAll(/([^\s,=]+)=([^,]*)/g);
  const oauthBearerExtensions = Object.fromEntries(
    [...pairs].map(([, name = "", value = ""]) => [name, value]),
  );
  return { mechanism, token: () => requestToken(properties), oauthBearerExtensions };
}

/** Requests an access token with the OAuth 2.0 client credentials grant. */
async function requestToken(properties: KafkaProperties): Promise<string> {
  const option = (name: string): string => properties[`sasl.oauthbearer.${name}`] ?? "";
  const client = Buffer.from(`${option("client.id")}:${option("client.secret")}`).toString("base64");
  const scope = option("scope");
  const response = await fetch(option("token.endpoint.url"), {
    method: "POST",
    headers: { authorization: `Basic ${client}` },
    body: new URLSearchParams({ grant_type: "client_credentials", ...(scope === "" ? {} : { scope }) }),
    redirect: "error",
    signal: AbortSignal.timeout(TOKEN_REQUEST_MS),
  });
  const body = (await response.json().catch(() => undefined)) as { access_token?: unknown } | undefined;
  if (response.ok && typeof body?.access_token === "string") return body.access_token;
  throw new Error(`The token endpoint responded with status ${response.status} and no access token`);
}
