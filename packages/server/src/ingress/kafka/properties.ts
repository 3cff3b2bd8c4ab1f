/** Validates Kafka client properties, which have librdkafka's names. Error messages never contain a property's value. */

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";

/** Replaces a value that must not be shown. */
export const REDACTED = "***";

type Rule = { readonly pattern?: RegExp; readonly expected?: string; readonly isSecret?: true };

function choice(...values: readonly string[]): Rule {
  return { pattern: new RegExp(`^(${values.join("|")})$`, "i"), expected: `one of ${values.join(", ")}` };
}

const BROKER = String.raw`\s*((plaintext|ssl|sasl_plaintext|sasl_ssl)://)?([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?\s*`;
const BROKERS: Rule = {
  pattern: new RegExp(`^${BROKER}(,${BROKER})*$`, "i"),
  expected: "a comma-separated list of HOST:PORT",
};
const MECHANISM = choice("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER");
const SECRET: Rule = { isSecret: true };

/** Only a cluster can set these. Otherwise a subscription could send the cluster's credentials to another address. */
const CONNECTION: ReadonlyMap<string, Rule> = new Map(
  Object.entries({
    "bootstrap.servers": BROKERS,
    "metadata.broker.list": BROKERS,
    "security.protocol": choice("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
    "sasl.mechanism": MECHANISM,
    "sasl.mechanisms": MECHANISM,
    "sasl.username": SECRET,
    "sasl.password": SECRET,
    "sasl.oauthbearer.method": choice("oidc"),
    "sasl.oauthbearer.client.id": SECRET,
    "sasl.oauthbearer.client.secret": SECRET,
    "sasl.oauthbearer.token.endpoint.url": {
      pattern: /^https?:\/\/[^\s/@]+(\/\S*)?$/,
      expected: "an HTTP or HTTPS URL without a user name",
      isSecret: true,
    },
    "sasl.oauthbearer.scope": {},
    "sasl.oauthbearer.extensions": {},
    "ssl.ca.location": {},
    "ssl.ca.pem": SECRET,
    "ssl.certificate.location": {},
    "ssl.certificate.pem": SECRET,
    "ssl.key.location": {},
    "ssl.key.pem": SECRET,
    "ssl.key.password": SECRET,
    "ssl.endpoint.identification.algorithm": choice("https", "none"),
    "enable.ssl.certificate.verification": choice("true", "false"),
  }),
);

/** A subscription can set these, and its cluster can provide defaults. */
const CONSUMPTION: ReadonlyMap<string, Rule> = new Map(
  Object.entries({
    "auto.offset.reset": choice("earliest", "smallest", "beginning", "latest", "largest", "end"),
    "group.id": { pattern: /^.{1,255}$/, expected: "1 to 255 characters long" },
    "client.id": { pattern: /^.{1,255}$/, expected: "1 to 255 characters long" },
    "isolation.level": choice("read_committed", "read_uncommitted"),
    "holdfast.backlog.max": { pattern: /^([1-9]\d{0,3}|10000)$/, expected: "an integer from 1 to 10000" },
    "holdfast.headers": {
      pattern: /^([^\s,]{1,255}(,[^\s,]{1,255}){0,99})?$/,
      expected: "* or a comma-separated list of up to 100 header names",
    },
    "holdfast.ordered": choice("true", "false"),
  }),
);

const PROPERTIES_BYTES_MAX = 64 * 1024;

function ruleOf(name: string): Rule | undefined {
  return CONNECTION.get(name) ?? CONSUMPTION.get(name);
}

export function kafkaConfigError(reason: string): HoldfastError {
  return new HoldfastError("subscription-invalid", { reason });
}

function checkValues(properties: KafkaProperties): void {
  if (JSON.stringify(properties).length > PROPERTIES_BYTES_MAX)
    throw kafkaConfigError(`the properties exceed the limit of ${PROPERTIES_BYTES_MAX} bytes`);
  for (const [name, value] of Object.entries(properties)) {
    // The name is not shown, because a misplaced "=" can move a credential into it.
    if (!/^[\w.-]{1,100}$/.test(name))
      throw kafkaConfigError(
        "a property name must consist of letters, digits, dots, hyphens and underscores",
      );
    if (typeof value !== "string") throw kafkaConfigError(`"${name}" must be a string`);
    const rule = ruleOf(name);
    if (rule?.pattern?.test(value) === false) throw kafkaConfigError(`"${name}" must be ${rule.expected}`);
    // Ignoring one of these could weaken the security of the connection, or hide a typo.
    if (rule === undefined && /^(sasl|ssl|security|holdfast)\./.test(name))
      throw kafkaConfigError(`the property "${name}" is not supported`);
  }
}

export function checkKafkaCluster(name: string, properties: KafkaProperties): void {
  if (!/^[a-z\d][\w.-]{0,252}$/i.test(name))
    throw kafkaConfigError("a cluster name must consist of letters, digits, dots, hyphens and underscores");
  checkValues(properties);
  const { brokers, protocol, mechanism } = brokerConfig(properties);
  if (brokers.length === 0) throw kafkaConfigError('the property "bootstrap.servers" is required');
  if (!protocol.startsWith("SASL_")) {
    if (Object.keys(properties).some((each) => each.startsWith("sasl.")))
      throw kafkaConfigError('SASL properties require "security.protocol" to be SASL_SSL or SASL_PLAINTEXT');
    return;
  }
  if (mechanism === undefined) throw kafkaConfigError(`${protocol} requires the property "sasl.mechanism"`);
  const needed =
    mechanism === "OAUTHBEARER"
      ? ["client.id", "client.secret", "token.endpoint.url"].map((each) => `sasl.oauthbearer.${each}`)
      : ["sasl.username", "sasl.password"];
  const missing = needed.find((each) => properties[each] === undefined);
  if (missing !== undefined) throw kafkaConfigError(`${mechanism} requires the property "${missing}"`);
}

export function checkKafkaOptions(options: KafkaProperties): void {
  checkValues(options);
  const misplaced = Object.keys(options).find((name) => CONNECTION.has(name));
  if (misplaced !== undefined)
    throw kafkaConfigError(`set "${misplaced}" on the cluster, not on the subscription`);
}

/** Returns the broker addresses, and the protocol and SASL mechanism in upper case. A broker's scheme is the default protocol. */
export function brokerConfig(properties: KafkaProperties): {
  readonly brokers: string[];
  readonly protocol: string;
  readonly mechanism: string | undefined;
} {
  const listed = properties["bootstrap.servers"] ?? properties["metadata.broker.list"] ?? "";
  const scheme = /(\w+):\/\//.exec(listed)?.[1];
  return {
    brokers: listed.replaceAll(/\w+:\/\//g, "").match(/[^\s,]+/g) ?? [],
    protocol: (properties["security.protocol"] ?? scheme ?? "PLAINTEXT").toUpperCase(),
    mechanism: (properties["sasl.mechanism"] ?? properties["sasl.mechanisms"])?.toUpperCase(),
  };
}

export type ConsumerConfig = {
  readonly startsAtEnd: boolean;
  /** False if `startsAtEnd` is only the default. */
  readonly hasOffsetReset: boolean;
  readonly groupId: string | undefined;
  readonly backlogMax: number;
  readonly isOrdered: boolean;
  /** The lowercase names of the record headers that the handler receives, or "*". */
  readonly headerNames: readonly string[];
};

export function consumerConfig(properties: KafkaProperties): ConsumerConfig {
  return {
    startsAtEnd: !/^(earliest|smallest|beginning)$/i.test(properties["auto.offset.reset"] ?? ""),
    hasOffsetReset: properties["auto.offset.reset"] !== undefined,
    groupId: properties["group.id"],
    backlogMax: Number(properties["holdfast.backlog.max"] ?? 1_000),
    isOrdered: properties["holdfast.ordered"]?.toLowerCase() === "true",
    headerNames: properties["holdfast.headers"]?.toLowerCase().match(/[^,]+/g) ?? [],
  };
}

/** Hides credentials, and also the values of unknown properties, which may be credentials. */
export function redactKafkaProperties(properties: KafkaProperties): KafkaProperties {
  const isShown = (name: string): boolean => (ruleOf(name) ?? SECRET).isSecret !== true;
  return Object.fromEntries(
    Object.entries(properties).map(([name, value]) => [name, isShown(name) ? value : REDACTED]),
  );
}

export function kafkaConfigWarnings(properties: KafkaProperties): string[] {
  const ignored = Object.keys(properties).filter((name) => ruleOf(name) === undefined);
  return ignored.length === 0 ? [] : [`These properties have no effect: ${ignored.join(", ")}`];
}
