/** `GET /services/{service}/releases`, and the errors for release requests. */

import type { Outcome } from "@holdfast/engine";
import { HoldfastError, releaseId, type ReleaseHistory } from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import { releasesOf, type ReleaseSource, type ServiceReleases } from "../../history/releases.ts";
import { findService } from "../../ingress/addressing.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { param, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { deploymentUse } from "./deployment-use.ts";

export async function listReleases(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const use = (await deploymentUse(exchange.engine, true)).whole();
  const { service, releases, changes } = requireReleases(use, param(exchange, "service"));
  const body: ReleaseHistory = {
    service,
    releases: releases.map(({ info }) => info).toReversed(),
    changes: changes
      .map(({ at, release, cause }) => ({ at: iso(at), release: releaseId(release), cause }))
      .toReversed(),
  };
  return { body };
}

export function requireReleases(engine: ReleaseSource, name: string): ServiceReleases {
  const service = findService(engine.tables, name).manifest.name;
  const history = releasesOf(engine, service);
  if (history === undefined) throw new HoldfastError("service-not-found", { service });
  return history;
}

/**
 * Returns the error for a rejected rollback or activation. It replaces the usual hint, which suggests a forced registration,
 * because that would mark the release as overwritten.
 */
export function switchRefusal(
  outcome: Outcome & { readonly ok: false },
  details: Readonly<Record<string, unknown>>,
): HoldfastError {
  if (outcome.code !== "breaking-change") return refusalOf(outcome, details);
  const hint = "Nothing was changed. To accept these changes, repeat the command with --breaking.";
  return new HoldfastError(outcome.code, details, { message: outcome.message, hint });
}
