/** The program of the process that runs queries. */

import module from "node:module";

import { superviseQueries } from "./query-supervisor.ts";

// Node writes the cache on an orderly exit, but this process is always killed.
module.flushCompileCache?.();
superviseQueries();
