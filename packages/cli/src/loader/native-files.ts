/**
 * Determines whether Node can run a file without a compiler. Such a project may be deployed that way, so it must not be compiled: a
 * compiler removes unused imports and can initialize class fields differently.
 */
import { Worker } from "node:worker_threads";

/**
 * Links the module graph in a thread, because Node caches a failed import. The first import throws, so no user code is evaluated.
 * Node does not parse CommonJS files while linking, so they are never listed. A file that Node detects as an ES module but that uses
 * the variables of CommonJS would link and then fail.
 */
const PROBE = String.raw`
const { enableCompileCache, registerHooks } = process.getBuiltinModule("node:module");
const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
enableCompileCache();
const urls = [];
let needsCommonJs = false;
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!loaded.format?.startsWith("module")) return loaded;
    urls.push(url);
    if (url.endsWith(".ts") && !context.format?.startsWith("module")) {
      const code = String(loaded.source).replaceAll(/\/\*[^]*?\*\/|(?<!:)\/\/.*/g, "");
      needsCommonJs ||= /\b(__dirname|__filename|require[(.])/.test(code) && !code.includes("import.meta");
    }
    return loaded;
  },
});
const graph = 'import "data:text/javascript,throw null"; import ' + JSON.stringify(workerData);
import("data:text/javascript," + encodeURIComponent(graph)).catch((error) =>
  parentPort.postMessage(error === null && !needsCommonJs ? urls : []),
);
`;

/** The URLs of the ES modules that `url` imports statically, including itself. Empty unless Node can load all of them. */
export async function nativeFiles(url: string): Promise<ReadonlySet<string>> {
  const worker = new Worker(PROBE, { eval: true, workerData: url, stdout: true, stderr: true });
  const urls = await new Promise<readonly string[]>((resolve) => {
    worker.once("message", resolve);
    worker.once("error", () => resolve([]));
    worker.once("exit", () => resolve([]));
  });
  await worker.terminate();
  return new Set(urls);
}
