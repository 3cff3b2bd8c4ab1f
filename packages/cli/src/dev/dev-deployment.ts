/**
 * Registers the code that `dev` runs or follows. A data directory has one such deployment. Its code and address are replaced
 * in place, so the invocations that are pinned to it always continue on the current code.
 */
import type { AdminClient } from "@holdfast/client";
import { isRestateEndpoint, type CompatibilityReport } from "@holdfast/protocol";
import type { RunningServer } from "@holdfast/server";

import type { DevReporter } from "./dev-reporter.ts";

/** The metadata key that distinguishes this deployment from those that the user registers. */
const OWNER_KEY = "holdfast.dev";

export type DevDeploymentOptions = {
  readonly server: Pick<RunningServer, "engine" | "ingressUrl">;
  readonly admin: AdminClient;
  readonly reporter: DevReporter;
  /** The port of the previous services process. It identifies a deployment from 0.5, which has no metadata. */
  readonly lastPort: number | undefined;
};

/** `began` is the `performance.now()` at which loading started. `pid` is known if `dev` started the process. */
export type CodeLoad = { readonly began: number; readonly pid: number | undefined };

export class DevDeployment {
  readonly #options: DevDeploymentOptions;
  #id: string | undefined;
  #reportedUnserved = 0;

  constructor(options: DevDeploymentOptions) {
    this.#options = options;
  }

  /** Registers the code at `url`, and retries the invocations that failed on the previous code or while none was running. */
  async register(url: string, { began, pid }: CodeLoad): Promise<void> {
    const { admin, reporter, server } = this.#options;
    // Decide this first, because a deployment from 0.5 is recognized only at its old address.
    const isAtUrl = (row: { readonly url: string }): boolean => row.url === url;
    const claims =
      this.#ownDeployments().some(isAtUrl) || !server.engine.tables.deploymentRows().some(isAtUrl);
    const remaining = await this.#changeAddress(url);
    const { deployment, changes } = await this.#replaceCode(url, { claims });
    for (const warning of changes.flatMap(({ scheduleWarnings = [] }) => scheduleWarnings))
      reporter.warning(warning);
    const id = deployment?.id ?? "";
    const all = await admin.services.list();
    reporter.ready({
      ingressUrl: server.ingressUrl,
      serviceUrl: url,
      deployment: id,
      pid,
      services: all.filter((service) => service.deployment === id),
      ms: Math.round(performance.now() - began),
      isReload: this.#id !== undefined,
    });
    this.#id = id;
    await admin.invocations.bulk({ action: "resume", filter: { deployment: id, status: ["backing-off"] } });
    for (const other of remaining) {
      const move = await admin.invocations.bulk({ action: "move", filter: { deployment: other } });
      for await (const { finished } of admin.invocations.followBulk(move)) if (finished) break;
    }
    this.#reportedUnserved = 0;
    // Not awaited, so that the next reload does not wait for the replay checks. Errors are ignored, because a reload or a
    // stop can interrupt the checks.
    this.#reportUnserved().catch(() => {});
  }

  /** Resumes the invocations that are waiting for compatible code, if an undetected edit has provided it. */
  async recheck(url: string): Promise<void> {
    if (this.#options.server.engine.health().stopped === 0) return;
    await this.#reportUnserved();
    if (this.#reportedUnserved > 0) await this.#replaceCode(url);
  }

  /** `claims` marks the deployment as that of `dev`. */
  #replaceCode(url: string, { claims = false } = {}) {
    const { admin, server } = this.#options;
    const known = server.engine.tables.deploymentRows().find((row) => row.url === url);
    const metadata = { ...known?.metadata, ...(claims && { [OWNER_KEY]: "true" }) };
    return admin.deployments.register({ url, force: true, breaking: true, metadata });
  }

  /** Once a deployment has the metadata, the last port is ignored, because the user may register another program there. */
  #ownDeployments() {
    const { server, lastPort } = this.#options;
    const rows = server.engine.tables.deploymentRows();
    const marked = rows.filter(({ metadata }) => OWNER_KEY in metadata);
    return marked.length > 0 ? marked : rows.filter(({ url }) => url === `http://127.0.0.1:${lastPort}`);
  }

  /**
   * Points the deployment at `url`, unless another deployment has that address. Returns the deployments of `dev` that keep
   * another address and have invocations. `deployments move` cannot be used, because it rejects code that lacks a handler.
   */
  async #changeAddress(url: string): Promise<readonly string[]> {
    const { engine } = this.#options.server;
    const rows = engine.tables.deploymentRows();
    const previous = this.#ownDeployments().filter((row) => row.url !== url);
    const last = previous.at(-1);
    if (last !== undefined && !rows.some((row) => row.url === url)) {
      const found = await engine.discover(url, {});
      // A journal cannot be replayed in another protocol.
      if (isRestateEndpoint(found) !== isRestateEndpoint(last.manifest)) return [];
      // The registration that follows validates and replaces the services. After a crash, the next start repeats it.
      const manifest = { ...found, services: last.manifest.services };
      const { ok } = await engine.propose({
        kind: "update-deployment",
        id: last.id,
        url,
        headers: {},
        manifest,
      });
      if (ok) previous.pop();
    }
    return previous.filter(({ live }) => live > 0).map(({ id }) => id);
  }

  async #reportUnserved(): Promise<void> {
    const report = this.#withoutOwnOutage(await this.#options.admin.deployments.unserved());
    if (report.total !== this.#reportedUnserved) this.#options.reporter.unserved(report);
    this.#reportedUnserved = report.total;
  }

  /**
   * The engine considers a restarted process unreachable until an attempt has connected to it. Those invocations need no
   * action, and `dev` reports a real outage of its deployment separately.
   */
  #withoutOwnOutage(report: CompatibilityReport): CompatibilityReport {
    const { tables } = this.#options.server.engine;
    const isElsewhere = ({ id }: { readonly id: string }): boolean =>
      (tables.invocations.get(id)?.deployment ?? this.#id) !== this.#id;
    const groups = report.groups.filter(
      ({ cause, invocations }) => cause !== "unreachable" || invocations.some(isElsewhere),
    );
    const total = groups.reduce((sum, { count }) => sum + count, 0);
    return { ...report, groups, total, incompatible: total, stop: total };
  }
}
