/** Selects one of the ports that an image exposes, and formats the warning for when that choice is a guess. */

/** The common HTTP ports, in order of preference. */
export const COMMON_HTTP_PORTS: readonly number[] = [8080, 80, 3000, 8000];
/** FTP, SSH, SMTP, DNS, MySQL, PostgreSQL and Redis. */
export const NON_HTTP_PORTS: readonly number[] = [21, 22, 25, 53, 3306, 5432, 6379];
const TLS_PORTS: readonly number[] = [443, 8443];

export interface PortGuess {
  readonly port: number;
  /** Other ports that may serve HTTP. Never empty. */
  readonly others: readonly number[];
}

/**
 * Returns the TCP ports in an image's `ExposedPorts`, in order of preference. Slipway passes the first one in PORT, so that
 * the port is correct even if the image ignores PORT and listens on its exposed port. Changing the order would change the
 * port of existing applications.
 */
export function exposedPorts(ports: object | null | undefined): readonly number[] {
  const exposed = Object.keys(ports ?? {})
    .filter((port) => /^\d+(\/tcp)?$/.test(port))
    .map((port) => Number.parseInt(port, 10))
    .toSorted((one, other) => one - other);
  return [...new Set([...COMMON_HTTP_PORTS.filter((port) => exposed.includes(port)), ...exposed])];
}

/** Returns a `PortGuess` if a candidate other than `port` may serve plain HTTP. Otherwise returns undefined. */
export function toPortGuess(port: number | undefined, candidates: readonly number[]): PortGuess | undefined {
  const excluded = new Set([port, ...NON_HTTP_PORTS, ...TLS_PORTS]);
  const others = [...new Set(candidates)].filter((each) => !excluded.has(each));
  return port === undefined || others.length === 0 ? undefined : { port, others };
}

/** Returns the warning for a guessed port, without a final period. */
export function portGuessText({ port, others }: PortGuess): string {
  const named = `${others.length === 1 ? "port" : "ports"} ${new Intl.ListFormat("en").format(others.map(String))}`;
  return `Slipway guessed that port ${port} serves HTTP, but the image or the patch also names ${named}. Set "port" in slipway.json to the application's HTTP port`;
}
