/** The source of deploy/helm/holdfast/values.schema.json. It takes the names of the settings from the server. */

import { settings } from "@holdfast/server";
import { z } from "zod";

/** The settings that the image or the chart's other values control. */
const MANAGED = /^(data|(ingress|admin)\.(host|port)|cluster\.(name|host|port)|backup\.(?!rateMax).*)$/;

/** Returns the JSON Schema of the chart's values. */
export function valuesSchema(): object {
  const name = z.string().regex(/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/);
  const names = z.array(name);
  const secretKey = z.strictObject({ name, key: z.string().min(1) });
  const strings = z.record(z.string(), z.string());
  const quantities = z.partialRecord(
    z.enum(["cpu", "memory", "ephemeral-storage"]),
    z.union([z.string(), z.number()]),
  );
  const allowed = Object.entries(settings)
    .filter(([key, setting]) => !MANAGED.test(key) && !("isSecret" in setting && setting.isSecret))
    .map(([key]) => key);
  const values = z.strictObject({
    // Helm adds `global` if this chart is a dependency of another chart.
    global: z.looseObject({}).optional(),
    image: z.string(),
    imagePullSecrets: names,
    adminToken: secretKey,
    settings: z.strictObject(Object.fromEntries(allowed.map((key) => [key, z.unknown().optional()]))),
    envSecrets: names,
    fileSecrets: names,
    cluster: z.strictObject({
      enabled: z.boolean(),
      replicas: z.int().min(2).max(100),
      logUrl: secretKey,
      port: z.int().min(1_024).max(65_535),
      preStopSeconds: z.int().min(1).max(45),
    }),
    backup: z.strictObject({
      to: z.string().regex(/^(s3:\/\/[^@]+)?$/),
      interval: z.string().regex(/^[0-9].*[a-z]$/),
      keep: z.int().min(1).max(10_000),
      endpoint: z.string().regex(/^(https?:\/\/[^@]+)?$/),
      region: z.string(),
    }),
    updateStrategy: z.enum(["RollingUpdate", "OnDelete"]),
    storage: z.strictObject({ size: z.string().regex(/^[0-9.]+[MGT]i?$/), className: z.string() }),
    resources: z.strictObject({ requests: quantities, limits: quantities }).partial(),
    podAnnotations: strings,
    priorityClassName: z.string(),
    nodeSelector: strings,
    tolerations: z.array(
      z
        .strictObject({
          key: z.string(),
          operator: z.string(),
          value: z.string(),
          effect: z.string(),
          tolerationSeconds: z.number(),
        })
        .partial(),
    ),
  });
  return z.toJSONSchema(values, { target: "draft-7" });
}
