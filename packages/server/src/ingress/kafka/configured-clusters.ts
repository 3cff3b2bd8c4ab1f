/** Reads the clusters that the configuration defines. Their credentials are never written to the log. */

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";

import { checkKafkaCluster } from "./properties.ts";

export type KafkaClusters = ReadonlyMap<string, KafkaProperties>;

/** A cluster's name and brokers. All other fields are client properties, such as `"security.protocol"`. */
export type KafkaClusterConfig = {
  readonly name: string;
  readonly brokers: readonly string[];
  readonly [property: string]: string | readonly string[];
};

const EXPECTED = 'expected a list such as [{"name": "main", "brokers": ["broker:9092"]}]';

function invalid(reason: string): HoldfastError {
  return new HoldfastError("config-invalid", { key: "kafka.clusters", reason });
}

/** Parses the setting `kafka.clusters`, which is JSON or Restate's notation: `[{name="main",brokers=["broker:9092"]}]`. */
export function parseKafkaClusters(text: string): KafkaClusters {
  if (text.trim() === "") return new Map();
  // Strings are matched first, so that an equals sign in a value stays unchanged.
  const json = text.replaceAll(/"(?:[^"\\]|\\.)*"|([\w.-]+)\s*=|=/g, (token, name?: string) =>
    name === undefined ? (token === "=" ? ":" : token) : `"${name}":`,
  );
  let definitions: unknown;
  try {
    definitions = JSON.parse(json);
  } catch {
    // The parser's message is omitted, because it quotes the text.
    throw invalid(EXPECTED);
  }
  return readKafkaClusters(definitions);
}

/** Throws `config-invalid` unless `definitions` is a list of valid cluster definitions. */
export function readKafkaClusters(definitions: unknown): KafkaClusters {
  if (!Array.isArray(definitions)) throw invalid(EXPECTED);
  const clusters = new Map<string, KafkaProperties>();
  for (const definition of definitions as Array<Partial<KafkaClusterConfig> | null>) {
    const { name, brokers, ...rest } = definition ?? {};
    if (typeof name !== "string" || !Array.isArray(brokers)) throw invalid(EXPECTED);
    if (clusters.has(name)) throw invalid(`the cluster "${name}" is defined twice`);
    const properties = { ...rest, "bootstrap.servers": brokers.join(",") } as KafkaProperties;
    try {
      checkKafkaCluster(name, properties);
    } catch (error) {
      throw error instanceof HoldfastError ? invalid(String(error.details["reason"])) : error;
    }
    clusters.set(name, properties);
  }
  return clusters;
}
