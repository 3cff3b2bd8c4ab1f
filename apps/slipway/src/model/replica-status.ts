export interface ReplicaStatus {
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
