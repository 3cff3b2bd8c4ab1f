/**
 * The routes for Kafka clusters and subscriptions. Holdfast's API and Restate's API share them, so unknown fields and query
 * parameters are ignored.
 */

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";

import { record, required, text, knownFields } from "../../../base/index.ts";
import type { AuditChange, Kafka } from "../../../ingress/index.ts";
import { whenDurable } from "../../operations/journal/cooperative-work.ts";
import {
  type AdminExchange,
  type AdminResponse,
  jsonBody,
  param,
  queryBoolean,
  queryText,
  withAuditEntry,
} from "../request-context.ts";

function kafkaOf({ settings }: AdminExchange): Kafka {
  if (settings.kafka !== undefined) return settings.kafka;
  throw new HoldfastError("not-found", {}, { message: "This engine does not run Kafka subscriptions" });
}

function properties(value: unknown, path: string): KafkaProperties {
  return Object.fromEntries(record(text)(value, path));
}

async function audited<T>(
  exchange: AdminExchange,
  change: (kafka: Kafka, audit: AuditChange) => Promise<T>,
): Promise<T> {
  return await withAuditEntry(exchange, exchange.operator, (audit) => change(kafkaOf(exchange), audit));
}

export function listSubscriptions(exchange: AdminExchange): Promise<AdminResponse> {
  const [source, sink] = [queryText(exchange, "source"), queryText(exchange, "sink")];
  const subscriptions = kafkaOf(exchange)
    .subscriptions()
    .filter((each) => each.source === (source ?? each.source) && each.sink === (sink ?? each.sink));
  return whenDurable(exchange.engine, { body: { subscriptions } });
}

export function getSubscription(exchange: AdminExchange): Promise<AdminResponse> {
  return whenDurable(exchange.engine, { body: kafkaOf(exchange).subscription(param(exchange, "id")) });
}

export async function createSubscription(exchange: AdminExchange): Promise<AdminResponse> {
  const input = knownFields({ source: text, sink: text, options: properties })(jsonBody(exchange), "");
  const request = {
    source: required(input.source, "source"),
    sink: required(input.sink, "sink"),
    options: input.options ?? {},
  };
  const body = await audited(exchange, (kafka, audit) => kafka.createSubscription(request, audit));
  return { status: 201, body, headers: ["location", `subscriptions/${body.id}`] };
}

export async function updateSubscription(exchange: AdminExchange): Promise<AdminResponse> {
  const update = knownFields({ sink: text, options: properties })(jsonBody(exchange), "");
  const id = param(exchange, "id");
  return { body: await audited(exchange, (kafka, audit) => kafka.updateSubscription(id, update, audit)) };
}

export async function deleteSubscription(exchange: AdminExchange): Promise<AdminResponse> {
  const id = param(exchange, "id");
  return {
    status: 202,
    body: await audited(exchange, (kafka, audit) => kafka.deleteSubscription(id, audit)),
  };
}

export function listKafkaClusters(exchange: AdminExchange): Promise<AdminResponse> {
  return whenDurable(exchange.engine, { body: { clusters: kafkaOf(exchange).clusters() } });
}

export function getKafkaCluster(exchange: AdminExchange): Promise<AdminResponse> {
  const [kafka, name] = [kafkaOf(exchange), param(exchange, "name")];
  const subscriptions = queryBoolean(queryText(exchange, "include_subscriptions"), "include_subscriptions")
    ? kafka.subscriptions().filter(({ source }) => source.startsWith(`kafka://${name}/`))
    : [];
  return whenDurable(exchange.engine, { body: { ...kafka.cluster(name), subscriptions } });
}

export async function createKafkaCluster(exchange: AdminExchange): Promise<AdminResponse> {
  const input = knownFields({ name: text, properties })(jsonBody(exchange), "");
  const [name, values] = [required(input.name, "name"), required(input.properties, "properties")];
  const body = await audited(exchange, (kafka, audit) => kafka.createCluster(name, values, audit));
  return { status: 201, body, headers: ["location", `kafka-clusters/${name}`] };
}

export async function updateKafkaCluster(exchange: AdminExchange): Promise<AdminResponse> {
  const values = required(knownFields({ properties })(jsonBody(exchange), "").properties, "properties");
  const name = param(exchange, "name");
  return { body: await audited(exchange, (kafka, audit) => kafka.updateCluster(name, values, audit)) };
}

export async function deleteKafkaCluster(exchange: AdminExchange): Promise<AdminResponse> {
  const [name, force] = [param(exchange, "name"), queryBoolean(queryText(exchange, "force"), "force")];
  await audited(exchange, (kafka, audit) => kafka.deleteCluster(name, force, audit));
  return { status: 202, body: { name } };
}
