/** Imports a services file, reports the files that it imports, and finds the services that it exports. */
import { registerHooks } from "node:module";
import { basename } from "node:path";
import { isSea } from "node:sea";
import { pathToFileURL } from "node:url";
import { compileFunction, constants } from "node:vm";

import { ENDPOINT_FACTORY_KEY, type Servable } from "@holdfast/protocol";
import type * as Sdk from "@holdfast/sdk";

import { registerModuleHooks } from "../loader/module-hooks.ts";
import type { FileReadListener } from "../loader/tsconfig-cache.ts";

/** The SDK's package name when installed, and its name in a checkout. */
const SDK_NAMES: readonly string[] = ["holdfast", "@holdfast/sdk"];
/**
 * A helper module that imports the user's file. If the executable imported the file directly, the file would count as the
 * main program (`import.meta.main`), and many services files call `serve` in that case. The constant is typed as `string` so
 * that the bundler does not include the module.
 */
const IMPORTER: string = "data:text/javascript,export const load = (url) => import(url)";

/**
 * Finds the copy of the SDK that the user's file imports. That copy must also serve the file, because the SDK recognizes
 * definitions and errors by their classes.
 */
export class ImportedSdkLocator {
  #url: string | undefined;
  readonly #hooks = registerHooks({
    resolve: (specifier, context, next) => {
      const name = specifier.replace(/\/v1$/, "");
      if (SDK_NAMES.includes(name)) this.#url ??= next(name, context).url;
      return next(specifier, context);
    },
  });

  async load(): Promise<typeof Sdk> {
    this.#hooks.deregister();
    // A file that has the SDK bundled into it does not import the SDK. Use the CLI's own copy in that case.
    return this.#url === undefined ? import("@holdfast/sdk") : ((await importUrl(this.#url)) as typeof Sdk);
  }
}

/**
 * Imports the file and returns its services. Rethrows any error from loading the file. If the file exports no services,
 * throws an error that lists its exports.
 *
 * `onFile` is called for every file that the services depend on, except the files of installed packages. Call this function
 * only once per process, because the module hooks stay registered for dynamic imports.
 */
export async function loadServices(
  file: string,
  onFile: FileReadListener = () => {},
): Promise<readonly Servable[]> {
  await registerModuleHooks(file, onFile);
  const exports = await importFileExports(file);
  const candidates: unknown[] = Object.values(exports).flatMap((value: unknown) => value);
  const services = new Set(candidates.filter(isServable));
  if (services.size > 0) return [...services];
  if (candidates.some(isRestateService))
    throw new NoServicesError(
      `${basename(file)} exports Restate SDK services, which holdfast dev cannot run and holdfast check cannot replay without executing steps. ` +
        "Start each version at its own URL and register it. In-flight invocations stay on their version until they complete",
    );
  // Skip the synthetic default export of a file compiled to CommonJS, which repeats all the other exports.
  const names = Object.keys(exports).filter(
    (name) => !Object.hasOwn(Object(exports[name]) as object, "__esModule"),
  );
  throw new NoServicesError(
    `${basename(file)} exports no services (${names.length === 0 ? "it has no exports" : `it exports ${names.join(", ")}`}). ` +
      "Export the return value of service(), object() or workflow()",
  );
}

/** In the executable's own script, `import()` loads only built-in modules. */
function importUrl(url: string): Promise<unknown> {
  if (!isSea()) return import(url);
  const options = { importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER };
  return (compileFunction("return import(url)", ["url"], options) as (url: string) => Promise<unknown>)(url);
}

export async function importFileExports(file: string): Promise<Readonly<Record<string, unknown>>> {
  const { load } = (await importUrl(IMPORTER)) as {
    load(url: string): Promise<Readonly<Record<string, unknown>>>;
  };
  return await load(pathToFileURL(file).href);
}

/** An error without a stack trace, because it concerns the whole file. */
export class NoServicesError extends Error {
  override readonly name = "NoServicesError";
  override readonly stack: string;

  constructor(message: string) {
    super(message);
    this.stack = message;
  }
}

/**
 * Returns true for a definition from Restate's SDK, which has a name and keeps its handlers under `service`, `object` or
 * `workflow`.
 */
function isRestateService(value: unknown): boolean {
  const { name, service, object, workflow } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return typeof name === "string" && typeof (service ?? object ?? workflow) === "object";
}

function isServable(value: unknown): value is Servable {
  return (
    (typeof value === "object" || typeof value === "function") &&
    value !== null &&
    ENDPOINT_FACTORY_KEY in value &&
    typeof value[ENDPOINT_FACTORY_KEY] === "function"
  );
}
