/** Sets options of a service that override those of its deployment. */
import type { ApplyOutcome } from "../effect.ts";
import type { ConfigureServiceRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";

/**
 * Sets the overrides on the service's newest revision. They are not carried over to a newer revision, and they are dropped
 * if the deployment is replaced. Running attempts keep the options that they started with.
 */
export function configureService(context: ApplyContext, record: ConfigureServiceRecord): ApplyOutcome {
  const { tables } = context;
  const { service: name, options } = record;
  const service = tables.service(name);
  if (service === undefined) return rejectRecord("service-not-found", `Service "${name}" is not registered`);
  if (options.workflowRetentionMs !== undefined && service.manifest.kind !== "workflow") {
    return rejectRecord("request-invalid", `"${name}" is not a workflow, so it has no workflowRetention`);
  }
  const row = tables.deployments.edit(service.deployment);
  const before = Object.hasOwn(row.overrides, name) ? row.overrides[name] : {};
  const others = Object.entries(row.overrides).filter(([other]) => other !== name);
  row.overrides = Object.fromEntries([...others, [name, { ...before, ...options }]]);
  tables.refreshServices();
  return { ok: true };
}
