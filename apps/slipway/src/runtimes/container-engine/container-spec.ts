/**
 * The definition that Slipway sends to the process that manages a container. That process may be a supervisor from an
 * earlier Slipway.
 */
export interface ContainerSpec {
  readonly socket: string;
  /** The container name. It is the same for every run of an instance, so the engine rejects a duplicate. */
  readonly name: string;
  /** The instance's directory. The container's processes have this path in their environment. */
  readonly home: string;
  /** The address at which the container reaches the host. Undefined on the host network. */
  readonly gateway: string | undefined;
  /**
   * True if the caller needs the exit code. Only the engine knows the exit code, so if the container exits while the engine
   * is down, the process waits for the engine to come back.
   */
  readonly needsCode?: boolean;
  /** How long to wait for the engine if `needsCode` is set, in milliseconds. */
  readonly engineWaitMs?: number;
  /** The body of the engine's request to create the container. */
  readonly definition: {
    readonly Env: readonly string[];
    /** A signal number. Default: SIGTERM. */
    readonly StopSignal?: string;
    readonly OpenStdin: boolean;
    readonly HostConfig: { readonly Memory?: number };
  };
}
