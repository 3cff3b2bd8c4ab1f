/** The admin requests that a cluster server serves itself, even if another server is the leader. */

import type { Identity } from "@holdfast/protocol";

import {
  adminAuthenticator,
  invalidTokenError,
  isConsoleRequest,
  readAdminTokens,
  sendConsolePage,
  sendMetrics,
} from "../../admin/index.ts";
import {
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type MetricSample,
  sendError,
  verifyOrigin,
} from "../../base/index.ts";
import type { Config } from "./config.ts";
import type { StartupContext } from "./running-server.ts";
import { originRules } from "./serve-engine.ts";

type Context = Pick<StartupContext, "config" | "log">;

/** Checks a request against this server's own host names and tokens. Throws the errors of `invalidTokenError` and `verifyOrigin`. */
export function authenticateOperator(values: Config, req: HttpRequest): Identity {
  verifyOrigin(originRules(values).admin, req);
  const identify = adminAuthenticator(
    values["admin.token"] || undefined,
    readAdminTokens(values["admin.tokens"]),
  );
  const identity = identify(req.headers.authorization);
  if (identity === undefined) throw invalidTokenError(req);
  return identity;
}

/** Serves only this server's metrics, because the collector scrapes each server separately. */
export function withLocalMetrics(
  { config: { values }, log }: Context,
  measure: () => Promise<readonly MetricSample[]>,
  others: HttpHandler,
): HttpHandler {
  const send = async (req: HttpRequest, res: HttpResponse): Promise<void> => {
    authenticateOperator(values, req);
    sendMetrics(req, res, await measure());
  };
  return (req, res) => {
    if (req.method !== "GET" || !/^\/metrics(\?|$)/.test(req.url ?? "")) others(req, res);
    else send(req, res).catch((error: unknown) => sendError(res, error, "admin", log.internalError));
  };
}

export function withLocalConsole({ config, log }: Context, others: HttpHandler): HttpHandler {
  const rules = originRules(config.values).admin;
  return (req, res) => {
    if (!isConsoleRequest(req)) others(req, res);
    else
      sendConsolePage(rules, req, res).catch((error: unknown) =>
        sendError(res, error, "admin", log.internalError),
      );
  };
}
