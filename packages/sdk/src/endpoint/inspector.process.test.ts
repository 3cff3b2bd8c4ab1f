import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { it } from "node:test";
import { promisify } from "node:util";

const READER = JSON.stringify(new URL("closure-scopes.ts", import.meta.url).href);
/** Prints the results of two reads of `this`. */
const READ = `
  const { systemScopeReader } = await import(${READER});
  class Loan {
    id = "a";
    read() { return systemScopeReader().lexicalThisOf(() => this.id)?.id ?? "unread"; }
  }
  console.log(new Loan().read(), new Loan().read());`;

/** Also verifies that the process exits on its own. */
async function outputOf(source: string, flags: readonly string[] = []): Promise<string> {
  const args = [...flags, "--input-type=module", "--eval", source];
  const options = { timeout: 60_000, killSignal: "SIGKILL" } as const;
  return (await promisify(execFile)(process.execPath, args, options)).stdout.trim();
}

function besideWorkerSession(setUp: string): string {
  const worker = `
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    const { parentPort } = process.getBuiltinModule("node:worker_threads");
    session.connectToMainThread();
    ${setUp}
    session.post("Runtime.getIsolateId", () => parentPort.postMessage("connected"));
    setInterval(() => {}, 1000);`;
  return `
    import { once } from "node:events";
    import { Worker } from "node:worker_threads";
    const worker = new Worker(${JSON.stringify(worker)}, { eval: true });
    await once(worker, "message");
    ${READ}
    await worker.terminate();`;
}

it("recovers from a pause that a session in another thread blocks, and does not pause again", async () => {
  assert.equal(await outputOf(besideWorkerSession("")), "a unread");
  assert.equal(await outputOf(besideWorkerSession(`session.post("Debugger.enable");`)), "a unread");
});

it("reads `this` while another session in the same thread resumes every pause", async () => {
  const tracker = `
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    session.connect();
    session.on("Debugger.paused", () => session.post("Debugger.resume"));
    session.post("Debugger.enable");`;
  assert.equal(await outputOf(tracker + READ), "a a");
});

it("does not pause a process to which a debugger can attach", async () => {
  assert.equal(await outputOf(READ, ["--inspect=127.0.0.1:0"]), "unread unread");
});

it("does not pause a worker thread", async () => {
  const source = `new (process.getBuiltinModule("node:worker_threads").Worker)(${JSON.stringify(READ)}, { eval: true });`;
  assert.equal(await outputOf(source), "unread unread");
});
