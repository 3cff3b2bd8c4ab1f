/** Loads the services file given as the first argument, the way `dev` and `check` do, and prints a `Loaded` as JSON. */
import { relative } from "node:path";

import { importFileExports, loadServices } from "../dev/load-services.ts";
import { toServicesLoadError } from "../dev/services-load-error.ts";

const [file = ""] = process.argv.slice(2);
const watched = new Set<string>();
let outcome: object;
try {
  const services = await loadServices(file, (path) => watched.add(relative(process.cwd(), path)));
  outcome = { services: services.length, result: await (await importFileExports(file))["result"] };
} catch (error) {
  outcome = { error: toServicesLoadError(error, process.cwd()) };
}
console.log(JSON.stringify({ ...outcome, watched: [...watched] }));
