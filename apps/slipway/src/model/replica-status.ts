export interface DataFormatStatus {
  /** The data format that the replicas write. */
  readonly format: number;
  /** Absent unless the leader supports a newer format, or has yet to migrate the database for the active one. */
  readonly upgrade?: {
    readonly format: number;
    /** What holds the upgrade back, as a sentence fragment. */
    readonly reason: string;
    readonly olderServers: readonly string[];
    /** The expected time of the switch, if only the wait remains. */
    readonly startsAt?: string;
  };
}

/** A leader of release 0.6.0 reports no data format. */
export interface ReplicaStatus extends Partial<DataFormatStatus> {
  /** The role of the replica that received the request. */
  readonly role: "leader" | "standby";
  /** The URL of the leader's API, as other replicas reach it. */
  readonly leader: string;
  /** Increases with every takeover. */
  readonly epoch: number;
}

export function replicaStatusText({ role, leader, epoch }: ReplicaStatus): string {
  return `${role === "leader" ? "the leader" : "a standby of the leader"} at ${leader} (epoch ${epoch})`;
}

export function dataFormatText({ format, upgrade }: Partial<DataFormatStatus>): string {
  if (format === undefined) return "The leader runs release 0.6.0 or earlier, and reports no data format.";
  const active = `The replicas write data format ${format}.`;
  if (upgrade === undefined) return active;
  const start = upgrade.startsAt === undefined ? "" : ` It is expected at ${upgrade.startsAt}.`;
  return `${active} The upgrade to format ${upgrade.format} is pending: ${upgrade.reason}.${start}`;
}
