/** What Slipway tells the process that holds a container. That may be the supervisor of an earlier Slipway. */
export interface ContainerRun {
  /** Of the engine. */
  readonly socket: string;
  /** The same for every life of an instance, so that the engine refuses a second one. */
  readonly name: string;
  /** The instance's folder. Its processes name it in their environment. */
  readonly home: string;
  /** Where it reaches this machine, if it has a network of its own. */
  readonly gateway: string | undefined;
  /** Its exit code decides something. If it ends while the engine is gone, the engine is waited for, which alone knows the code. */
  readonly needsCode?: boolean;
  /** The limit of that wait, ms. */
  readonly engineWaitMs?: number;
  /** As the engine takes it to create the container. */
  readonly definition: {
    readonly Env: readonly string[];
    /** A signal number. Default: SIGTERM. */
    readonly StopSignal?: string;
    readonly OpenStdin: boolean;
    readonly HostConfig: { readonly Memory?: number };
  };
}

/** Finds an `EngineGone` in a reason, which may have come from a supervisor as text. */
export const ENGINE_GONE = /the container engine at .+ does not /;
