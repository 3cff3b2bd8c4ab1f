/** Parses a kubeconfig and selects one context. Errors and warnings never quote values from the file's clusters or users. */

import { parseAllDocuments } from "yaml";
import { z } from "zod";

export const ONE_KUBECONFIG_HINT =
  'Slipway reads only one file. To merge several files, run "kubectl config view --flatten"';

/** An empty string is treated as a missing field. */
const text = z
  .string()
  .nullish()
  .transform((value) => value || undefined);
/** kubectl reads YAML 1.1, in which "yes" and "on" are true. */
const flag = z
  .union([z.boolean(), z.string()])
  .nullish()
  .transform((value) => value === true || /^(y|yes|on)$/i.test(String(value)));
const texts = z.array(z.string()).nullish();
const extensions = z.array(z.object({ name: z.string(), extension: z.unknown().optional() })).nullish();

const plugin = z.looseObject({
  apiVersion: z.string(),
  command: z.string(),
  args: texts,
  env: z.array(z.object({ name: z.string(), value: text })).nullish(),
  installHint: text,
  interactiveMode: text,
  provideClusterInfo: flag,
});
const cluster = z.looseObject({
  server: text,
  "certificate-authority": text,
  "certificate-authority-data": text,
  "tls-server-name": text,
  "insecure-skip-tls-verify": flag,
  "proxy-url": text,
  "disable-compression": flag,
  extensions,
});
const user = z.looseObject({
  token: text,
  tokenFile: text,
  "client-certificate": text,
  "client-certificate-data": text,
  "client-key": text,
  "client-key-data": text,
  username: text,
  password: text,
  as: text,
  "as-uid": text,
  "as-groups": texts,
  "as-user-extra": z.record(z.string(), texts).nullish(),
  exec: plugin.nullish(),
  "auth-provider": z.unknown().optional(),
  extensions,
});
/** Only the entries of the selected context are validated further. */
const entries = z.array(z.looseObject({ name: z.string() })).nullish();
const file = z.object({ contexts: entries, clusters: entries, users: entries });
const context = z.object({ cluster: text, user: text });

export type K8sExecPlugin = z.infer<typeof plugin>;

export interface KubeContext {
  readonly cluster: z.infer<typeof cluster>;
  readonly user: z.infer<typeof user>;
  /** Messages about fields that have no effect. */
  readonly warnings: readonly string[];
}

/**
 * Parses a kubeconfig and returns the context named `requested`, or the only context. Ignores the file's `current-context`, so
 * that `kubectl config use-context` cannot move the region to another cluster.
 */
export function selectKubeContext(content: string, path: string, requested: string | undefined): KubeContext {
  const { contexts, clusters, users } = parseFile(content, path);
  const [found, other] = contexts?.filter(({ name }) => requested === undefined || name === requested) ?? [];
  if (found === undefined || other !== undefined) {
    const names = contexts?.map(({ name }) => name).join(", ") || "none are defined";
    throw new Error(`the region's "context" must be one of the contexts in ${path}: ${names}`);
  }
  const read = <Value>(schema: z.ZodType<Value>, kind: string, entry?: Record<string, unknown>): Value => {
    const { data, error } = schema.safeParse(entry?.[kind] ?? {});
    if (data !== undefined) return data;
    const field = [kind, ...(error?.issues[0]?.path ?? [])].join(".");
    throw new Error(`"${field}" in ${path} is missing or has the wrong type`);
  };
  const names = read(context, "context", found);
  const itsCluster = clusters?.find(({ name }) => name === names.cluster);
  if (itsCluster === undefined)
    throw new Error(
      `${path} does not define the cluster of the context "${found.name}". ${ONE_KUBECONFIG_HINT}`,
    );
  const itsUser = users?.find(({ name }) => name === names.user);
  // Reject a missing user. kubectl would look for it in the other KUBECONFIG files, but Slipway reads only one file.
  if (names.user !== undefined && itsUser === undefined)
    throw new Error(
      `${path} does not define the user of the context "${found.name}". ${ONE_KUBECONFIG_HINT}`,
    );
  const selected = { cluster: read(cluster, "cluster", itsCluster), user: read(user, "user", itsUser) };
  if (selected.user["auth-provider"])
    throw new Error(
      `Slipway does not support "auth-provider" in ${path}, because a provider rewrites the file when it refreshes a token. ` +
        'Use an "exec" plugin, such as kubelogin or gke-gcloud-auth-plugin',
    );
  return { ...selected, warnings: collectWarnings(selected).map((warning) => `In ${path}, ${warning}.`) };
}

/**
 * Returns whether the user has credentials other than an `exec` plugin. As in kubectl, the plugin runs only if there are
 * none.
 */
export function hasStaticCredentials(input: KubeContext["user"]): boolean {
  const { token, tokenFile, username } = input;
  return Boolean(
    token ?? tokenFile ?? username ?? input["client-certificate"] ?? input["client-certificate-data"],
  );
}

function parseFile(content: string, path: string): z.infer<typeof file> {
  try {
    const [first] = parseAllDocuments(content, { logLevel: "error", merge: true, uniqueKeys: false });
    if (first?.errors.length === 0) return file.parse(first.toJS());
  } catch {
    // Discard the parser's message. It quotes the offending line, which may contain a key.
  }
  throw new Error(`${path} is not a valid kubeconfig with clusters and contexts`);
}

function collectWarnings(input: Pick<KubeContext, "cluster" | "user">): readonly string[] {
  const all: Readonly<Record<string, unknown>> = { ...input.cluster, ...input.user };
  const { exec } = input.user;
  const has = (name: string): boolean => Object.keys(all[name] ?? {}).length > 0;
  const unknown = (fields: object, schema: z.ZodObject): readonly string[] =>
    Object.keys(fields)
      .filter((name) => !Object.hasOwn(schema.shape, name))
      // Quote only plausible field names. If a colon is missing, a credential can be parsed as a field name.
      .map(
        (name) =>
          `${/^[a-z-]{1,30}$/i.test(name) ? `the field "${name}"` : "a field"} is unknown and has no effect`,
      );
  const without = (needed: string, ...names: readonly string[]): readonly string[] =>
    names
      .filter((name) => has(name) && !has(needed))
      .map((name) => `"${name}" has no effect without "${needed}"`);
  const hasAuthority = has("certificate-authority") || has("certificate-authority-data");
  return [
    ...unknown(input.cluster, cluster),
    ...unknown(input.user, user),
    ...unknown(exec ?? {}, plugin),
    ...without("as", "as-uid", "as-groups", "as-user-extra"),
    ...without("username", "password"),
    ...["certificate-authority", "client-certificate", "client-key"]
      .filter((name) => has(name) && has(`${name}-data`))
      .map((name) => `"${name}-data" overrides "${name}"`),
    has("username") && (has("token") || has("tokenFile")) && 'the token overrides "username"',
    input.cluster["insecure-skip-tls-verify"] &&
      hasAuthority &&
      '"insecure-skip-tls-verify" overrides the certificate authority',
    exec &&
      hasStaticCredentials(input.user) &&
      '"exec" has no effect, because the user has other credentials',
    exec?.interactiveMode === "Always" &&
      '"interactiveMode" is "Always", but Slipway runs the plugin without a terminal',
  ].filter((warning) => typeof warning === "string");
}
