import { isIP } from "node:net";
import { domainToASCII } from "node:url";

import { environmentTitle, recordAudit } from "../database/audit.ts";
import type { DbTransaction } from "../database/database.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { requireRowById, insertRow } from "../database/queries.ts";
import type { CertificateState } from "../model/interfaces/certificates.ts";
import { isHostName, appPublicHost } from "../model/public-hosts.ts";
import { isInTokenScope, type ProjectScope } from "../model/token-scope.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import { acceptOnce } from "./idempotent-request.ts";

export interface DomainView {
  readonly host: string;
  readonly createdAt: number;
  /** Undefined if Slipway does not serve https. */
  readonly certificate?: CertificateState;
}

/** Manages custom domains. Each belongs to one environment. */
export class CustomDomainOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  async list(environmentId: string): Promise<readonly DomainView[]> {
    const rows = await this.#deps.database.read
      .selectFrom("domain")
      .select(["host", "createdAt"])
      .where("environmentId", "=", environmentId)
      .orderBy("host")
      .execute();
    return rows.map((row) => this.#view(row));
  }

  /**
   * Routes a host name to an environment. Its DNS record must point to this machine. If the host name is already routed
   * there and its certificate order has failed, retries the order.
   */
  async add(
    environmentId: string,
    name: string,
    actor: string,
    scope?: ProjectScope,
    guard: DomainPrecondition = {},
  ): Promise<DomainView> {
    const { database, clock, desired, baseDomain, publicDomains, certificates } = this.#deps;
    const host = normalizeHost(name, baseDomain);
    const added = await acceptOnce(database, async (change) => {
      await requireSame(change, host, guard);
      const known = await change.selectFrom("domain").selectAll().where("host", "=", host).executeTakeFirst();
      if (known?.environmentId === environmentId) return { host, createdAt: known.createdAt };
      if (known !== undefined) {
        const owner = await environmentTitle(change, known.environmentId);
        const [project = ""] = owner.split("/");
        throw new RefusedError(
          "conflict",
          isInTokenScope(scope, project)
            ? `${host} belongs to ${owner}. Remove it there first.`
            : `${host} belongs to another project. Ask an administrator to remove it there.`,
        );
      }
      await requireUnreserved(change, host, environmentId, publicDomains);
      const createdAt = clock.now();
      await insertRow(change, "domain", { host, environmentId, createdAt });
      await this.#record(change, environmentId, { action: "domain add", host, actor });
      return { host, createdAt };
    });
    await desired.apply();
    certificates?.retry(host);
    return this.#view(added);
  }

  async remove(
    environmentId: string,
    name: string,
    actor: string,
    guard: DomainPrecondition = {},
  ): Promise<void> {
    const { database, desired, baseDomain } = this.#deps;
    const host = normalizeHost(name, baseDomain);
    await acceptOnce(database, async (change) => {
      await requireSame(change, host, guard);
      const { numDeletedRows } = await change
        .deleteFrom("domain")
        .where("host", "=", host)
        .where("environmentId", "=", environmentId)
        .executeTakeFirst();
      if (numDeletedRows === 0n)
        throw new RefusedError("not_found", `${host} is not a domain of this environment.`);
      await this.#record(change, environmentId, { action: "domain remove", host, actor });
    });
    await desired.apply();
  }

  /** Returns a warning for each environment whose public host name is a custom domain of another environment. */
  async conflicts(): Promise<readonly string[]> {
    const { database, publicDomains } = this.#deps;
    if (publicDomains.length === 0) return [];
    const domains = await database.read.selectFrom("domain").selectAll().execute();
    const owners = new Map(domains.map(({ host, environmentId }) => [host, environmentId]));
    const environments = await database.read.selectFrom("environment").select(["id", "label"]).execute();
    const warnings: string[] = [];
    for (const { id, label } of environments) {
      const host = appPublicHost(label, publicDomains);
      const owner = owners.get(host) ?? id;
      if (owner === id) continue;
      const [name, other] = await Promise.all(
        [id, owner].map((each) => environmentTitle(database.read, each)),
      );
      warnings.push(
        `${name} is not served at ${host}, which is a domain of ${other}. Remove that domain, or add another domain to ${name}.`,
      );
    }
    return warnings;
  }

  /** Appends events, so that the dashboard shows the changed certificates. */
  async certificatesChanged(hosts: readonly string[]): Promise<void> {
    const { database, clock } = this.#deps;
    await database.change(async (change) => {
      const rows = await change
        .selectFrom("domain")
        .innerJoin("environment", "environment.id", "domain.environmentId")
        .select(["domain.host", "domain.environmentId", "environment.projectId"])
        .where("domain.host", "in", hosts)
        .execute();
      for (const { host, ...target } of rows) {
        const detail = { host, action: "certificate" };
        await addProjectEvent(change, { at: clock.now(), ...target, kind: "domain", detail });
      }
    });
  }

  #view({ host, createdAt }: Pick<DomainView, "host" | "createdAt">): DomainView {
    const { certificates } = this.#deps;
    return { host, createdAt, ...(certificates && { certificate: certificates.stateOf(host) }) };
  }

  async #record(
    change: DbTransaction,
    environmentId: string,
    { action, host, actor }: { readonly action: string; readonly host: string; readonly actor: string },
  ): Promise<void> {
    const at = this.#deps.clock.now();
    const { projectId } = await requireRowById(change, "environment", environmentId, ["projectId"]);
    const target = await environmentTitle(change, environmentId);
    const detail = { host, action };
    await addProjectEvent(change, { at, projectId, environmentId, kind: "domain", detail });
    await recordAudit(change, { at, actor, action, target, detail: { host } });
  }
}

/** Normalizes a host name as browsers do: lowercase, Punycode-encoded and without a trailing dot. */
function normalizeHost(name: string, baseDomain: string): string {
  const host = domainToASCII(name.trim().replace(/\.$/, "")).toLowerCase();
  if (!isHostName(host) || isIP(host) !== 0) {
    const rule = "Use a name such as shop.example.com, without http:// or a port.";
    throw new RefusedError("invalid", `${JSON.stringify(name)} is not a valid host name. ${rule}`);
  }
  if (host.endsWith(`.${baseDomain}`)) {
    throw new RefusedError(
      "invalid",
      `Subdomains of ${baseDomain} are reserved. Slipway assigns them automatically.`,
    );
  }
  return host;
}

/**
 * Rejects a name that Slipway may assign to another environment or to a deployment. A custom domain takes precedence over a
 * generated name, so it would take their traffic.
 */
async function requireUnreserved(
  change: DbTransaction,
  host: string,
  environmentId: string,
  publicDomains: readonly string[],
): Promise<void> {
  const domain = host.slice(host.indexOf(".") + 1);
  if (!publicDomains.includes(domain)) return;
  const { label } = await requireRowById(change, "environment", environmentId, ["label"]);
  if (host === `${label}.${domain}`) return;
  throw new RefusedError(
    "invalid",
    `Slipway assigns the names directly under ${domain} automatically. Use ${label}.${domain}, or a name in another domain.`,
  );
}

export interface DomainPrecondition {
  /** If set, the request is rejected unless the domain exists and has this `createdAt`. */
  readonly ifCreatedAt?: number;
}

/** @throws RefusedError "environment_changed". */
async function requireSame(
  change: DbTransaction,
  host: string,
  { ifCreatedAt }: DomainPrecondition,
): Promise<void> {
  if (ifCreatedAt === undefined) return;
  const row = await change
    .selectFrom("domain")
    .select("createdAt")
    .where("host", "=", host)
    .executeTakeFirst();
  if (row?.createdAt === ifCreatedAt) return;
  throw new RefusedError(
    "environment_changed",
    `${host} was removed after you read it, so the request had no effect. Check the domains before you retry.`,
  );
}
