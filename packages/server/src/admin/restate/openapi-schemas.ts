/** JSON Schemas for the requests and responses of Restate's admin API. Tests check real responses against them. */

export type OpenApiSchema = Readonly<Record<string, unknown>>;
type Properties = Readonly<Record<string, OpenApiSchema>>;

export const text: OpenApiSchema = { type: "string" };
const flag: OpenApiSchema = { type: "boolean" };
const count: OpenApiSchema = { type: "integer", minimum: 0 };
const anything: OpenApiSchema = {};
export const stringMap: OpenApiSchema = { type: "object", additionalProperties: text };
export const instant: OpenApiSchema = { type: "string", format: "date-time" };
const duration: OpenApiSchema = {
  type: "string",
  description: "A duration, such as 1d, 90s, 1h 30m or PT1H30M.",
};

function listOf(items: OpenApiSchema): OpenApiSchema {
  return { type: "array", items };
}

export function oneOf(...values: readonly string[]): OpenApiSchema {
  return { type: "string", enum: values };
}

export function object(required: Properties, optional: Properties = {}): OpenApiSchema {
  const names = Object.keys(required);
  return {
    type: "object",
    ...(names.length === 0 ? {} : { required: names }),
    properties: { ...required, ...optional },
  };
}

export function ref(name: string): OpenApiSchema {
  return { $ref: `#/components/schemas/${name}` };
}

export const ERROR_REF: OpenApiSchema = { $ref: "#/components/responses/error" };

export function openApiJsonBody(schema: string): object {
  return { "application/json": { schema: ref(schema) } };
}

const deployment: Properties = {
  type: oneOf("http"),
  id: text,
  uri: text,
  protocol_type: oneOf("BidiStream", "RequestResponse"),
  http_version: oneOf("HTTP/1.1", "HTTP/2.0"),
  created_at: instant,
  min_protocol_version: count,
  max_protocol_version: count,
  sdk_version: text,
};

const deploymentOptions: Properties = {
  additional_headers: { ...stringMap, description: "Header values are redacted." },
  metadata: stringMap,
};

const options: Properties = {
  idempotency_retention: duration,
  journal_retention: duration,
  inactivity_timeout: duration,
  abort_timeout: duration,
  enable_lazy_state: flag,
  state_preload_policy: {
    description: "The state that is preloaded for an attempt: all state, or the listed keys.",
    oneOf: [oneOf("All"), object({ Partial: listOf(text) })],
  },
  retry_policy: ref("RetryPolicy"),
};

const describedOptions: Properties = {
  documentation: text,
  metadata: stringMap,
  workflow_completion_retention: duration,
};

const rulePattern: OpenApiSchema = {
  ...text,
  description: 'A pattern of the form s, s/a or s/a/b. "*" matches any single segment.',
};
const ruleVersion: OpenApiSchema = { type: "integer", minimum: 1 };
const ruleLimits: OpenApiSchema = object(
  {},
  { concurrency: { type: "integer", minimum: 1, description: "Unlimited if omitted." } },
);
const ruleOptions: Properties = { description: text };

const subscription = object(
  {
    id: text,
    source: text,
    sink: text,
    options: stringMap,
    status: oneOf("starting", "consuming", "throttled", "failing"),
    failureCount: count,
    warnings: listOf(text),
  },
  {
    lag: count,
    lastError: object({ at: instant, message: text }),
    partitions: listOf(object({ partition: count, offset: text }, { lag: count })),
    failures: listOf(object({ topic: text, partition: count, offset: text, at: instant, message: text })),
  },
);
const kafkaCluster = object(
  { name: text, properties: stringMap, created_at: instant, info: listOf(object({ message: text })) },
  { subscriptions: listOf(subscription) },
);

export const RESTATE_OPENAPI_SCHEMAS: Properties = {
  Error: object(
    { message: text },
    {
      restate_code: {
        type: ["string", "null"],
        description: "Restate's error code, such as META0003, if one exists.",
      },
    },
  ),
  Version: object({
    version: text,
    min_admin_api_version: count,
    max_admin_api_version: count,
    ingress_endpoint: text,
    features: { type: "object", additionalProperties: flag },
  }),
  ClusterHealth: object({
    cluster_name: text,
    metadata_cluster_health: object({ members: listOf(count) }),
  }),
  Deployment: object(
    { ...deployment, services: listOf(object({ name: text, revision: count })) },
    deploymentOptions,
  ),
  DeploymentList: object({ deployments: listOf(ref("Deployment")) }),
  DetailedDeployment: object({ ...deployment, services: listOf(ref("Service")) }, deploymentOptions),
  Registration: object(
    { uri: text },
    {
      additional_headers: stringMap,
      metadata: stringMap,
      use_http_11: flag,
      use_lambda: flag,
      force: {
        ...flag,
        description: "Replace the deployment at this address. This is the default in API version 2.",
      },
      breaking: { ...flag, description: "Allow services to change their type." },
      dry_run: flag,
    },
  ),
  Registered: object({
    id: text,
    services: listOf(ref("Service")),
    min_protocol_version: count,
    max_protocol_version: count,
    sdk_version: text,
  }),
  DeploymentUpdate: object(
    {},
    {
      uri: text,
      additional_headers: stringMap,
      use_http_11: flag,
      use_lambda: flag,
      overwrite: {
        ...flag,
        description: "Replace the deployment's services with those discovered at the address.",
      },
      dry_run: flag,
    },
  ),
  DeploymentRemovals: object(
    { deployment_ids: { ...listOf(text), maxItems: 1_000 } },
    {
      force: {
        ...flag,
        description: "Remove the deployments even if they receive new calls or have pinned invocations.",
      },
    },
  ),
  DeploymentsRemoved: object({
    succeeded: listOf(text),
    failed: listOf(object({ deployment_id: text, reason: oneOf("not_found", "in_use"), error: text })),
  }),
  RetryPolicy: object(
    {
      initial_interval: duration,
      exponentiation_factor: { type: "number" },
      max_interval: duration,
      on_max_attempts: oneOf("Pause", "Kill"),
    },
    { max_attempts: count },
  ),
  Handler: object(
    { name: text, public: flag, input_description: text, output_description: text, ...options },
    {
      ty: oneOf("Exclusive", "Shared", "Workflow"),
      input_json_schema: anything,
      output_json_schema: anything,
      ...describedOptions,
    },
  ),
  HandlerList: object({ handlers: listOf(ref("Handler")) }),
  Service: object(
    {
      name: text,
      ty: oneOf("Service", "VirtualObject", "Workflow"),
      handlers: listOf(ref("Handler")),
      deployment_id: text,
      revision: count,
      public: flag,
      ...options,
    },
    describedOptions,
  ),
  ServiceList: object({ services: listOf(ref("Service")) }),
  ServiceUpdate: object(
    {},
    {
      public: flag,
      idempotency_retention: duration,
      workflow_completion_retention: duration,
      journal_retention: duration,
      inactivity_timeout: duration,
      abort_timeout: duration,
    },
  ),
  StateUpdate: object(
    {
      object_key: text,
      new_state: {
        type: "object",
        description: "The state values, as byte arrays.",
        additionalProperties: listOf({ type: "integer", minimum: 0, maximum: 255 }),
      },
    },
    {
      scope: { ...text, description: "The scope of the key. Each scope has its own keys." },
      version: { ...text, description: "The request is rejected unless the state has this version." },
    },
  ),
  NewInvocation: object({ new_invocation_id: text }),
  Batch: object(
    { invocation_ids: { ...listOf(text), maxItems: 1_000 } },
    {
      deployment: { ...text, description: "For resume and restart-as-new: keep, latest or a deployment ID." },
    },
  ),
  BatchResult: object({
    succeeded: listOf({
      oneOf: [text, object({ old_invocation_id: text, new_invocation_id: text })],
    }),
    failed: listOf(object({ invocation_id: text, error: text })),
  }),
  RuleChanges: listOf(
    object(
      { pattern: rulePattern },
      {
        ...ruleOptions,
        limits: ruleLimits,
        disabled: flag,
        precondition: object(
          { type: oneOf("none", "matches", "does_not_exist") },
          {
            version: {
              ...ruleVersion,
              description: "For the type matches: the version that the rule must have.",
            },
          },
        ),
      },
    ),
  ),
  Rules: listOf(
    object(
      {
        pattern: rulePattern,
        limits: ruleLimits,
        disabled: flag,
        version: ruleVersion,
        last_modified_millis_since_epoch: count,
      },
      ruleOptions,
    ),
  ),
  RuleRemovals: listOf(object({ pattern: rulePattern }, { expected_version: ruleVersion })),
  RulePatterns: listOf(text),
  SubscriptionList: object({ subscriptions: listOf(subscription) }),
  Subscription: subscription,
  NewSubscription: object({ source: text, sink: text }, { options: stringMap }),
  KafkaClusterList: object({ clusters: listOf(kafkaCluster) }),
  KafkaCluster: kafkaCluster,
  NewKafkaCluster: object({ name: text, properties: stringMap }),
  KafkaClusterUpdate: object({ properties: stringMap }),
  Query: object({ query: text }, { parameters: listOf({ type: ["string", "number", "null"] }) }),
  Rows: object({ rows: listOf({ type: "object" }) }),
};
