/** Faults of the server processes of a log system. */
import type { Fault } from "./fault.ts";

type Server = {
  readonly kill: () => Promise<void>;
  readonly start: () => Promise<void>;
  readonly signal: (signal: NodeJS.Signals) => void;
};

export function killFault(name: string, server: Server): Fault {
  return {
    name: `${name} was killed`,
    begin: () => server.kill(),
    end: async () => {
      await server.start();
      return true;
    },
  };
}

export function freezeFault(name: string, server: Server): Fault {
  return {
    name: `${name} was frozen`,
    begin: async () => server.signal("SIGSTOP"),
    end: async () => {
      server.signal("SIGCONT");
      return true;
    },
  };
}
