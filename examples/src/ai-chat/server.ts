/**
 * Serves the chat page, the chat route and an embedded engine from one process.
 *
 *   node examples/src/ai-chat/server.ts [PORT] [DATA_DIRECTORY]
 */
import { createServer } from "node:http";
import { join } from "node:path";

import { chatRoute } from "@holdfast/ai";
import { toNodeHandler } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";
import { build } from "esbuild";

import { assistant } from "./assistant.ts";

const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Holdfast chat</title>
<style>
  main { max-width: 40rem; margin: 2rem auto; font: 1rem/1.5 system-ui }
  .user { font-weight: 600 }
  form { display: flex; gap: .5rem; margin-top: 1rem }
  input { flex: 1 }
</style>
<body><script type="module" src="/page.js"></script>`;

const [port = "3000", dir = "holdfast-data"] = process.argv.slice(2);
const entryPoints = [join(import.meta.dirname, "page.tsx")];
const { outputFiles } = await build({ entryPoints, bundle: true, format: "esm", minify: true, write: false });
const engine = await Holdfast.open({ dir, services: [assistant] });
// This example has no users, and listens only on the loopback interface. An application must check who owns the chat.
const route = chatRoute({ client: engine, chat: assistant, authorize: () => true });

async function respond(request: Request): Promise<Response> {
  const { pathname } = new URL(request.url);
  if (pathname === "/api/chat") return route(request);
  const [type, body] =
    pathname === "/page.js" ? ["text/javascript", outputFiles[0]?.text] : ["text/html", PAGE];
  return new Response(body, { headers: { "content-type": `${type}; charset=utf-8` } });
}

const listener = toNodeHandler(respond);
createServer((request, response) => void listener(request, response)).listen(Number(port), "127.0.0.1", () =>
  console.log(`Open http://127.0.0.1:${port}`),
);
