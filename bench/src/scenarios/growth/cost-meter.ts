import type { RunningContender } from "../../contenders/contender.ts";
import { Meter } from "../measure-load.ts";

/** Measures the bytes that the handlers receive between `start` and `stop`, and the CPU time of the server and the handlers. */
export class CostMeter {
  readonly #running: RunningContender;
  readonly #usage: Meter;
  #bytesBefore = 0;
  #bytesAfter = 0;

  constructor(running: RunningContender) {
    this.#running = running;
    this.#usage = new Meter(running);
  }

  async start(): Promise<void> {
    this.#bytesBefore = (await this.#running.control()).receivedBytes;
    this.#usage.start();
  }

  async stop(): Promise<void> {
    this.#usage.stop();
    this.#bytesAfter = (await this.#running.control()).receivedBytes;
  }

  perOperation(operations: number): { readonly bytes: number; readonly cpuMicros: number } {
    const cpu = this.#usage.perOperation(operations).cpuMicrosPerOp;
    return {
      bytes: (this.#bytesAfter - this.#bytesBefore) / operations,
      cpuMicros: cpu === undefined ? Number.NaN : cpu.server + cpu.handlers,
    };
  }
}
