import { join } from "node:path";

import type { SlipwayClock } from "../model/interfaces/clock.ts";
import { AcmeCertificateClient, type AcmeSettings } from "./certificates/acme-certificate-client.ts";
import { CertificateRenewer } from "./certificates/certificate-renewer.ts";
import type { EdgeListenConfig } from "./edge-listener.ts";
import { EdgeProcess } from "./edge-process.ts";
import { EdgeProxyServer } from "./edge-proxy-server.ts";
import { MultiRegionEdge, type EdgeRegion } from "./multi-region-edge.ts";
import { RoutePublisher } from "./route-publisher.ts";

/** Command-line settings that determine how clients reach the applications. */
export type EdgeNetworkSettings = Pick<
  EdgeListenConfig,
  "host" | "tlsPort" | "trustedProxies" | "trustedHeaders"
> & {
  readonly certificateFolder: string | undefined;
  readonly authority: AcmeSettings | undefined;
};

export interface EdgeDeps {
  readonly config: EdgeNetworkSettings;
  readonly clock: SlipwayClock;
  readonly dataDirectory: string;
  /** How long the edge proxy keeps running without Slipway, in milliseconds. */
  readonly lingerMs: number;
  /** True with replicas. Their edge proxy serves no application, so it needs neither a process nor files. */
  readonly isInProcess?: boolean;
  readonly regions: readonly EdgeRegion[];
  readonly onWarning: (message: string) => void;
}

/** Sets up the edge proxy, which usually runs in its own process, and the renewal of its certificates if it listens for TLS. */
export function startEdge({
  config,
  clock,
  dataDirectory,
  lingerMs,
  isInProcess = false,
  regions,
  onWarning,
}: EdgeDeps) {
  const { authority, certificateFolder, ...settings } = config;
  const Server = regions.some((region) => region.edge !== undefined) ? MultiRegionEdge : RoutePublisher;
  const listener = isInProcess
    ? new EdgeProxyServer(onWarning)
    : new EdgeProcess({ dataDirectory, lingerMs, onWarning });
  const edge = new Server(regions, listener, settings);
  if (settings.tlsPort === undefined) return { edge, certificates: undefined };
  const folder = join(dataDirectory, "certificates");
  const setChallenge: RoutePublisher["setChallenge"] = (token, response) =>
    edge.setChallenge(token, response);
  const orders = authority && new AcmeCertificateClient({ ...authority, folder, setChallenge });
  const renewer = new CertificateRenewer({
    clock,
    userFolder: certificateFolder,
    ownFolder: folder,
    order: orders && ((host, signal) => orders.order(host, signal)),
    authority: orders,
    hosts: () => edge.hosts(),
    onCertificates: (all) => edge.certificates(all),
    onWarning,
  });
  edge.closeWith(renewer);
  void renewer.run(); // The renewer reports its own errors.
  return { edge, certificates: renewer };
}
