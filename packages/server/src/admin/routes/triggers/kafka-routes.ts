/**
 * The routes for Kafka clusters and subscriptions. Holdfast's API and Restate's API share them, so unknown fields and query
 * parameters are ignored.
 */

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";

import { recordOf, required, text, looseObjectOf } from "../../../base/index.ts";
import type { AuditDocBuilder, KafkaIngress } from "../../../ingress/index.ts";
import { whenDurable } from "../../operations/journal/cooperative-work.ts";
import {
  type AdminRequest,
  type AdminResponse,
  jsonBody,
  pathParam,
  booleanParam,
  queryParam,
  withAuditEntry,
} from "../request-context.ts";

function kafkaOf({ settings }: AdminRequest): KafkaIngress {
  if (settings.kafka !== undefined) return settings.kafka;
  throw new HoldfastError("not-found", {}, { message: "This engine does not run Kafka subscriptions" });
}

function properties(value: unknown, path: string): KafkaProperties {
  return Object.fromEntries(recordOf(text)(value, path));
}

async function audited<T>(
  exchange: AdminRequest,
  change: (kafka: KafkaIngress, audit: AuditDocBuilder) => Promise<T>,
): Promise<T> {
  return await withAuditEntry(exchange, exchange.operator, (audit) => change(kafkaOf(exchange), audit));
}

export function listSubscriptions(exchange: AdminRequest): Promise<AdminResponse> {
  const [source, sink] = [queryParam(exchange, "source"), queryParam(exchange, "sink")];
  const subscriptions = kafkaOf(exchange)
    .subscriptions()
    .filter((each) => each.source === (source ?? each.source) && each.sink === (sink ?? each.sink));
  return whenDurable(exchange.engine, { body: { subscriptions } });
}

export function getSubscriptionRoute(exchange: AdminRequest): Promise<AdminResponse> {
  return whenDurable(exchange.engine, { body: kafkaOf(exchange).subscription(pathParam(exchange, "id")) });
}

export async function createSubscription(exchange: AdminRequest): Promise<AdminResponse> {
  const input = looseObjectOf({ source: text, sink: text, options: properties })(jsonBody(exchange), "");
  const request = {
    source: required(input.source, "source"),
    sink: required(input.sink, "sink"),
    options: input.options ?? {},
  };
  const body = await audited(exchange, (kafka, audit) => kafka.createSubscription(request, audit));
  return { status: 201, body, headers: ["location", `subscriptions/${body.id}`] };
}

export async function updateSubscription(exchange: AdminRequest): Promise<AdminResponse> {
  const update = looseObjectOf({ sink: text, options: properties })(jsonBody(exchange), "");
  const id = pathParam(exchange, "id");
  return { body: await audited(exchange, (kafka, audit) => kafka.updateSubscription(id, update, audit)) };
}

export async function deleteSubscription(exchange: AdminRequest): Promise<AdminResponse> {
  const id = pathParam(exchange, "id");
  return {
    status: 202,
    body: await audited(exchange, (kafka, audit) => kafka.deleteSubscription(id, audit)),
  };
}

export function listKafkaClusters(exchange: AdminRequest): Promise<AdminResponse> {
  return whenDurable(exchange.engine, { body: { clusters: kafkaOf(exchange).clusters() } });
}

export function getKafkaCluster(exchange: AdminRequest): Promise<AdminResponse> {
  const [kafka, name] = [kafkaOf(exchange), pathParam(exchange, "name")];
  const subscriptions = booleanParam(queryParam(exchange, "include_subscriptions"), "include_subscriptions")
    ? kafka.subscriptions().filter(({ source }) => source.startsWith(`kafka://${name}/`))
    : [];
  return whenDurable(exchange.engine, { body: { ...kafka.cluster(name), subscriptions } });
}

export async function createKafkaCluster(exchange: AdminRequest): Promise<AdminResponse> {
  const input = looseObjectOf({ name: text, properties })(jsonBody(exchange), "");
  const [name, values] = [required(input.name, "name"), required(input.properties, "properties")];
  const body = await audited(exchange, (kafka, audit) => kafka.createCluster(name, values, audit));
  return { status: 201, body, headers: ["location", `kafka-clusters/${name}`] };
}

export async function updateKafkaCluster(exchange: AdminRequest): Promise<AdminResponse> {
  const values = required(looseObjectOf({ properties })(jsonBody(exchange), "").properties, "properties");
  const name = pathParam(exchange, "name");
  return { body: await audited(exchange, (kafka, audit) => kafka.updateCluster(name, values, audit)) };
}

export async function deleteKafkaCluster(exchange: AdminRequest): Promise<AdminResponse> {
  const [name, force] = [pathParam(exchange, "name"), booleanParam(queryParam(exchange, "force"), "force")];
  await audited(exchange, (kafka, audit) => kafka.deleteCluster(name, force, audit));
  return { status: 202, body: { name } };
}
