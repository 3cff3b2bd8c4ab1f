/** The identity of a cluster server. It signs its entries in the shared log as "name host:port". */

export type ClusterNode = {
  readonly name: string;
  /** The address at which the other servers reach this server. */
  readonly host: string;
  readonly port: number;
  /** The name of a `LocalSocketServer` that also accepts links. It is set only for a process on this machine. */
  readonly socketName?: string | undefined;
};

/** Returns the message that explains why requests cannot be forwarded to the leader. */
export function unreachableLeaderText({ name, host, port }: ClusterNode): string {
  return `the leader ${name} is unreachable from this server at ${host}:${port}`;
}

const NODE = /^([\w.-]{1,64}) \[?(.+?)\]?:(\d+)$/;

export function toLogWriterId({ name, host, port }: ClusterNode): string {
  return `${name} ${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function parseLogWriterId(writer: string): ClusterNode | undefined {
  const [, name, host, port] = NODE.exec(writer) ?? [];
  if (name === undefined || host === undefined) return undefined;
  return { name, host, port: Number(port) };
}

/** Returns the server that was the leader after this entry, if any. */
export function leaderAfterEntry({
  kind,
  writer,
}: {
  readonly kind: string;
  readonly writer: string;
}): ClusterNode | undefined {
  return kind === "records" || kind === "begin" ? parseLogWriterId(writer) : undefined;
}
