/** Finds what is wrong with a running server, for `/health` and for its log. */

import { IN_PROCESS_SCHEME, type DeploymentRow } from "@holdfast/engine";
import { formatDuration, type HealthInfo } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import type { RenewedCertificate } from "../http/renewed-certificate.ts";
import { sample, type Sample } from "../metrics/sample.ts";

export type Problem = HealthInfo["problems"][number];

/** From here on people notice that the engine's time is not theirs. */
const CLOCK_AHEAD_MS_MIN = 60_000;
const SERVICES_SHOWN = 5;
const CERTIFICATE_ENDS_MS_MAX = 14 * 86_400_000;
/** Certificates for a few days are renewed when a third of their time is left. What is later than this is late. */
const CERTIFICATE_ENDS_SHARE_MAX = 1 / 4;

export function problemsOf(
  engine: EngineAccess,
  certificates: readonly RenewedCertificate[] = [],
): readonly Problem[] {
  const { status, reason, deploymentsUnreachable, deploymentRefusals, clockAheadMs } = engine.health();
  const problems: Problem[] =
    status === "ok" || reason === undefined ? [] : [{ code: status, message: reason }];
  for (const id of deploymentsUnreachable) {
    const row = engine.tables.deployments.get(id);
    // Without live invocations an unreachable deployment is no problem: it may be an old version that was switched off.
    if (row !== undefined && row.live > 0) problems.push(unreachable(row, deploymentRefusals?.get(id)));
  }
  if (clockAheadMs >= CLOCK_AHEAD_MS_MIN) problems.push(clockAhead(clockAheadMs));
  for (const certificate of certificates) problems.push(...certificateProblems(certificate, Date.now()));
  return problems;
}

/** Tells problems apart. Most messages hold numbers that change while the problem is the same; that of "degraded" is the reason. */
export function identityOf({
  code,
  message,
  deployment = "",
  certificate = "",
  receiver = "",
}: Problem): string {
  return `${code} ${deployment} ${certificate} ${code === "degraded" ? message : receiver}`;
}

/** The number of problems with each code. */
export function measureProblems(problems: readonly Problem[]): Sample[] {
  // Always there, so that a server without problems can be told from one that is not asked.
  const counts = new Map([["degraded", 0]]);
  for (const { code } of problems) counts.set(code, (counts.get(code) ?? 0) + 1);
  return [...counts].map(([code, count]) => sample("holdfast_problems", count, code));
}

/** `now`: time of this machine, because clients compare with theirs. */
export function certificateProblems(
  { files, current, failure }: Pick<RenewedCertificate, "files" | "current" | "failure">,
  now: number,
): readonly Problem[] {
  const { certFile } = files;
  const { validFrom, validUntil } = current;
  const problems: Problem[] = [];
  if (failure !== undefined) {
    const message = `The new certificate is not used, and the one before it stays in use: ${failure}`;
    problems.push({ code: "certificate-invalid", message, certificate: certFile });
  }
  const leftMs = validUntil - now;
  const warnMs = Math.min(CERTIFICATE_ENDS_MS_MAX, (validUntil - validFrom) * CERTIFICATE_ENDS_SHARE_MAX);
  const when = leftMs <= 0 ? "has ended: clients refuse it" : `ends in ${formatDuration(leftMs, 1)}`;
  if (leftMs < warnMs) {
    const message = `The certificate in ${certFile} ${when} (${iso(validUntil)}). Renew it; the server reads it again by itself`;
    problems.push({ code: "certificate-ends", message, certificate: certFile });
  }
  if (validFrom > now) {
    const message = `The certificate in ${certFile} is valid only from ${iso(validFrom)} on: clients refuse it until then`;
    problems.push({ code: "certificate-not-yet-valid", message, certificate: certFile });
  }
  return problems;
}

function unreachable(
  { id, url, live, manifest }: Readonly<DeploymentRow>,
  refusal: string | undefined,
): Problem {
  const names = manifest.services.map(({ name }) => name);
  const shown = names.slice(0, SERVICES_SHOWN).join(", ");
  const services = names.length > SERVICES_SHOWN ? `${shown}, …` : shown;
  const [where, wayOut] = url.startsWith(IN_PROCESS_SCHEME)
    ? ["that were in the engine's process", "Resume the invocations on another deployment"]
    : [`at ${url}`, "Start their process, or change its address"];
  const waiting = `${live} ${live === 1 ? "invocation needs" : "invocations need"} them`;
  return {
    code: "deployment-unavailable",
    message:
      refusal === undefined
        ? `The handlers ${where} (${services}) cannot be reached; ${waiting}. ${wayOut}`
        : `The handlers ${where} (${services}) run, and refuse this server; ${waiting}. ${refusal}`,
    deployment: id,
  };
}

function clockAhead(aheadMs: number): Problem {
  return {
    code: "clock-ahead",
    message:
      `The engine's clock is ${formatDuration(aheadMs, 1)} ahead of this machine's, because the machine's has been set back ` +
      "and the engine's never is. Waits have their full length; times that are shown are ahead by as much",
  };
}
