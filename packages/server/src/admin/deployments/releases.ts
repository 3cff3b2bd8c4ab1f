/** `GET /services/{service}/releases` */

import { HoldfastError, releaseId, type ReleaseHistory } from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import { releasesOf, type ReleaseSource, type ServiceReleases } from "../../history/releases.ts";
import { findService } from "../../ingress/addressing.ts";
import { param, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";

export function listReleases(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  const { service, releases, changes } = requireReleases(exchange.engine, param(exchange, "service"));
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
