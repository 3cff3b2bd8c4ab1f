import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";

import { ExitCode } from "../../src/cli/exit-code.ts";
import { PRODUCTION } from "../../src/model/production.ts";
import type { DeploymentDetail } from "../../src/operations/views.ts";
import type { Said, Stage } from "../stage.ts";
import { type Flaw, writeVersion } from "./applications.ts";
import type { Release, Site } from "./site.ts";

/** How a version is deployed. "shallow push" pushes from a clone without history, as a CI server would. */
export type Way = "push" | "shallow push" | "deploy";

/** A version whose deployment is in flight. */
export interface Shipment {
  readonly site: Site;
  readonly version: number;
  readonly flaw: Flaw | undefined;
  readonly from: number;
  /** Resolves when the command exits. */
  readonly said: Promise<Said>;
}

/** The cause that the failure message must mention for each flaw. */
const CAUSES: Partial<Record<Flaw, string>> = {
  build: "This build fails.",
  migration: "This migration fails.",
  start: "This version cannot start.",
  "front page": "returned 500 for GET /",
};

/**
 * The simulated developers. They deploy with Git and the CLI and parse the output. They record each release reported as live
 * in its `Site`, where it is compared with the responses that clients receive.
 */
export class Team {
  readonly diary: string;
  readonly #stage: Stage;
  #versions = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.diary = join(stage.folder, "diary");
  }

  /** Deploys a new version and waits for it to succeed or fail. */
  async ship(site: Site, way: Way, flaw?: Flaw): Promise<void> {
    await this.hear(await this.begin(site, way, flaw));
  }

  async begin(site: Site, way: Way, flaw?: Flaw): Promise<Shipment> {
    const version = ++this.#versions;
    const folder = this.#folderOf(site);
    site.versions.add(version);
    site.isDisturbed = true;
    writeVersion(folder, site.application, { number: version, diary: this.diary, ...(flaw && { flaw }) });
    const shipment = { site, version, flaw, from: Date.now() };
    if (way === "deploy")
      return { ...shipment, said: this.#stage.slipway("deploy", folder, "--project", site.name) };
    if (!existsSync(join(folder, ".git"))) await this.#git(folder, "init");
    await this.#git(folder, "add", "--all");
    await this.#git(folder, "commit", "--message", `Version ${version}`);
    const ref = `HEAD:refs/heads/${site.branch}`;
    if (way === "push") return { ...shipment, said: this.#push(site, folder, ref) };
    const clone = `${folder}-${version}`;
    await this.#git(folder, "clone", "--depth", "1", "--no-local", ".", clone);
    return { ...shipment, said: this.#push(site, clone, "--force", ref) };
  }

  /** Waits for the command and checks the outcome that it reports. */
  async hear({ site, version, flaw, from, said }: Shipment): Promise<void> {
    const { code, text } = await said;
    const deployment = /deploying (\S+) \(#/.exec(text)?.[1] ?? "";
    const url = /is live: (\S+)/.exec(text)?.[1];
    const cause = flaw === undefined ? undefined : CAUSES[flaw];
    if (cause !== undefined) {
      const isTold = text.includes(`${deployment} failed`) && text.includes(cause) && url === undefined;
      assert(
        code === ExitCode.failed && isTold,
        `Expected version ${version} to fail with "${cause}":\n${text}`,
      );
      return;
    }
    assert(code === ExitCode.ok && url !== undefined, `Expected version ${version} to go live:\n${text}`);
    if (site.url === "") site.url = url;
    assert.equal(url, site.url, `The URL of ${site.title} changed:\n${text}`);
    site.saidLive({ version, deployment }, from);
  }

  /** Checks a push that was interrupted by a Slipway crash. `status` must report that its deployment went live anyway. */
  async askAfter({ site, version, from, said }: Shipment, deployment: string): Promise<void> {
    await Promise.all([said, this.#stage.ended(deployment)]);
    const { text } = await this.command("status", deployment, "--json");
    assert((JSON.parse(text) as DeploymentDetail).isLive, `Expected version ${version} to go live:\n${text}`);
    site.saidLive({ version, deployment }, from);
  }

  async cancel({ said }: Shipment, deployment: string): Promise<void> {
    await this.command("cancel", deployment);
    const { code, text } = await said;
    assert(
      code === ExitCode.overtaken && text.includes(`${deployment} was cancelled`),
      `Expected the deployment to be cancelled:\n${text}`,
    );
  }

  async redeploy(site: Site): Promise<void> {
    site.isDisturbed = true;
    const shipment = { site, version: site.live?.version ?? 0, flaw: undefined, from: Date.now() };
    await this.hear({ ...shipment, said: this.#stage.slipway("redeploy", site.name) });
  }

  /** Rolls back and returns the release that was replaced. */
  async rollBack(site: Site): Promise<Release> {
    const [before, left] = site.way.slice(-2);
    assert(before !== undefined && left !== undefined);
    await this.#switch(site, before, "rollback", site.name);
    site.way.splice(-3, 2);
    return left;
  }

  async promote(site: Site, release: Release): Promise<void> {
    await this.#switch(site, release, "promote", release.deployment);
  }

  async deleteBranch(site: Site): Promise<void> {
    const { code, text } = await this.#push(site, this.#folderOf(site), `:refs/heads/${site.branch}`);
    assert(
      code === ExitCode.ok && text.includes(" was removed."),
      `Expected ${site.title} to be removed:\n${text}`,
    );
  }

  /** Returns the live deployments that `status` reports, keyed by URL. */
  async status(): Promise<Readonly<Record<string, string>>> {
    const { apps } = JSON.parse((await this.command("status")).text) as {
      readonly apps: readonly { readonly url: string; readonly live: string | null }[];
    };
    return Object.fromEntries(apps.flatMap(({ url, live }) => (live === null ? [] : [[url, live]])));
  }

  /** Runs a command and asserts that it succeeds. */
  async command(...words: readonly string[]): Promise<Said> {
    const said = await this.#stage.slipway(...words);
    assert.equal(said.code, ExitCode.ok, `slipway ${words.join(" ")} failed:\n${said.text}`);
    return said;
  }

  async #switch(site: Site, to: Release, ...words: readonly string[]): Promise<void> {
    const from = Date.now();
    site.isDisturbed = true;
    const { text } = await this.command(...words);
    const expected = `${to.deployment} is live, in place of ${site.live?.deployment}.`;
    assert(text.includes(expected), `Expected slipway ${words.join(" ")} to print "${expected}":\n${text}`);
    site.saidLive(to, from);
  }

  #folderOf({ name, branch }: Site): string {
    return join(this.#stage.folder, branch === "main" ? PRODUCTION : branch, name);
  }

  #push({ name }: Site, folder: string, ...words: readonly string[]): Promise<Said> {
    return this.#stage.git(folder, "push", `${this.#stage.control}/git/${name}`, ...words);
  }

  async #git(folder: string, ...words: readonly string[]): Promise<void> {
    const { code, text } = await this.#stage.git(folder, ...words);
    assert.equal(code, 0, `git ${words.join(" ")} failed:\n${text}`);
  }
}
