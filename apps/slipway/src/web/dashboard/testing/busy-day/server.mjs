// The web process of every demo project. It serves the routes in app.json and logs each request.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const { routes } = JSON.parse(readFileSync("app.json", "utf8"));

createServer(({ method, url }, response) => {
  const route = routes.find(({ path }) => path === url);
  if (url === "/healthz" || (url === "/" && route === undefined)) return void response.end("ok");
  const status = route?.status ?? (route === undefined ? 404 : 200);
  const ms = Math.round((route?.ms ?? 2) * (0.6 + Math.random() ** 4 * 3));
  setTimeout(() => {
    const level = status >= 500 ? "ERROR" : status >= 400 ? "WARN " : "INFO ";
    console.log(`${level} ${method} ${url} ${status} ${ms}ms request=${crypto.randomUUID().slice(0, 8)}`);
    if (route?.error !== undefined) console.error(route.error);
    response.writeHead(status).end(`${status}\n`);
  }, ms);
}).listen(process.env.PORT, process.env.HOST, () =>
  console.log(`INFO  listening on port ${process.env.PORT}`),
);
