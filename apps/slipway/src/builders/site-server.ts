// Serves a static site on PORT:  node site-server.mts FOLDER
//
// This file is copied into the artifacts of static sites, so it imports only Node built-ins. The files that it serves never
// change.

import { createHash } from "node:crypto";
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { extname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";

const HTML = "text/html; charset=utf-8";
const TYPES: Readonly<Record<string, string>> = {
  ".avif": "image/avif",
  ".css": "text/css; charset=utf-8",
  ".csv": "text/csv; charset=utf-8",
  ".gif": "image/gif",
  ".htm": HTML,
  ".html": HTML,
  ".ico": "image/x-icon",
  ".jpeg": "image/jpeg",
  ".jpg": "image/jpeg",
  ".js": "text/javascript; charset=utf-8",
  ".json": "application/json; charset=utf-8",
  ".map": "application/json; charset=utf-8",
  ".md": "text/markdown; charset=utf-8",
  ".mjs": "text/javascript; charset=utf-8",
  ".mp3": "audio/mpeg",
  ".mp4": "video/mp4",
  ".otf": "font/otf",
  ".pdf": "application/pdf",
  ".png": "image/png",
  ".svg": "image/svg+xml; charset=utf-8",
  ".ttf": "font/ttf",
  ".txt": "text/plain; charset=utf-8",
  ".wasm": "application/wasm",
  ".webm": "video/webm",
  ".webmanifest": "application/manifest+json; charset=utf-8",
  ".webp": "image/webp",
  ".woff": "font/woff",
  ".woff2": "font/woff2",
  ".xml": "application/xml; charset=utf-8",
};
const COMPRESSIBLE = /charset=utf-8$|wasm$|x-icon$|font\/(otf|ttf)$/;
/** Smaller responses do not benefit from compression. */
const COMPRESSED_BYTES_MIN = 1_000;
/** Files up to this size are cached in memory, up to `CACHE_BYTES_MAX` in total. */
const SMALL_BYTES_MAX = 4 * 1024 * 1024;
const CACHE_BYTES_MAX = 64 * 1024 * 1024;
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } };
/** Files that are not served when the site is the application's own directory. */
const PRIVATE = new Set(["node_modules", "package.json", "package-lock.json", "slipway.json", "Procfile"]);
/**
 * Matches auxiliary pages that even a single-page application can have: search engine verification files, login callbacks
 * and the offline page.
 */
const HELPER_PAGE =
  /^(google[0-9a-f]{6,}|yandex_\w+|pinterest-\w+|offline|.*(silent|callback|signin-|oidc).*)\.html?$/i;
/** Matches the empty mount element of a single-page application. */
const EMPTY_MOUNT = /<(div[^<>]* id=["']?(root|app)["']?(?![\w-])|app-root)[^<>]*>\s*<\//i;

const [folder = "."] = process.argv.slice(2);
const { PORT = "3000", HOST = "127.0.0.1", DEPLOYMENT = "" } = process.env;
const root = resolve(folder);
const isOwnFolder = root === process.cwd();
const errorPage = resolveFile("404.html");
/** The page that is served for unknown paths, to support client-side routing. */
const fallback =
  namedFallback() ?? (errorPage === undefined && isApplication() ? resolveFile("index.html") : undefined);

interface CachedFile {
  readonly etag: string;
  readonly identity: Uint8Array;
  readonly compressed: Map<string, Promise<Uint8Array>>;
}

const cache = new Map<string, CachedFile>();
let cachedBytes = 0;

const server = createServer((request, response) => {
  respond(request, response).catch((error: unknown) => {
    if (!response.headersSent) sendText(response, 500, "This page could not be read.\n");
    response.destroy();
    const { code = "" } = error as NodeJS.ErrnoException;
    if (!["ERR_STREAM_PREMATURE_CLOSE", "ECONNRESET", "EPIPE"].includes(code)) console.error(error);
  });
});
server.listen(Number(PORT), HOST, () => {
  const address = server.address();
  const port = typeof address === "object" ? address?.port : PORT;
  console.log(`serving ${folder} on http://${HOST}:${port}`);
});
process.on("SIGTERM", () => server.close(() => process.exit(0)));

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (request.method !== "GET" && request.method !== "HEAD") {
    response.setHeader("allow", "GET, HEAD");
    sendText(response, 405, "Method not allowed.\n");
    return;
  }
  const [path = "/", query] = (request.url ?? "/").split("?", 2);
  const found = find(path);
  if (found === "folder" || found === "page") {
    // Relative links work only if a directory's index page has a trailing slash and other pages do not, so redirect to the
    // correct form. Collapse leading slashes, which would redirect to another host.
    const plain = path.replace(/^[/\\]+/, "/").replace(/\/+$/, "");
    const target = `${plain}${found === "folder" ? "/" : ""}${query === undefined ? "" : `?${query}`}`;
    response.writeHead(308, { location: target }).end();
    return;
  }
  // Use the fallback only for paths that may be pages, such as "/users/jane.doe". A missing script or image gets a 404.
  const isPage = (TYPES[extname(path).toLowerCase()] ?? HTML) === HTML;
  const file = found ?? (isPage ? fallback : undefined);
  if (file !== undefined) await send(request, response, { path: file, status: 200 });
  else if (errorPage !== undefined) await send(request, response, { path: errorPage, status: 404 });
  else sendText(response, 404, "Page not found.\n");
}

/**
 * Resolves a path to a file: the exact file, a directory's index page, or the path plus ".html". Returns "folder" or "page"
 * if only the trailing slash is wrong.
 */
function find(encoded: string): string | undefined {
  let path: string;
  try {
    path = decodeURIComponent(encoded);
  } catch {
    return undefined;
  }
  const parts = path.split("/").filter((part) => part !== "");
  if (!parts.every(isPublic)) return undefined;
  const plain = parts.join("/");
  if (path.endsWith("/")) {
    const isPage = plain !== "" && encoded.endsWith("/") && resolveFile(`${plain}.html`) !== undefined;
    return resolveFile(join(plain, "index.html")) ?? (isPage ? "page" : undefined);
  }
  const page = resolveFile(plain) ?? resolveFile(`${plain}.html`);
  return page ?? (resolveFile(join(plain, "index.html")) === undefined ? undefined : "folder");
}

function isPublic(part: string, index: number): boolean {
  if (part.startsWith(".") && part !== ".well-known") return false;
  if (part.includes("\0") || (process.platform === "win32" && /[\\:]/.test(part))) return false;
  return index > 0 || !isOwnFolder || !PRIVATE.has(part);
}

/** Returns the absolute path of a file in the site, if it exists. */
function resolveFile(path: string): string | undefined {
  const file = join(root, path);
  try {
    return statSync(file, { throwIfNoEntry: false })?.isFile() === true ? file : undefined;
  } catch {
    return undefined; // A parent in the path is a file, or the path is too long.
  }
}

/**
 * Returns the site's declared fallback page. As on other hosting services, a site declares it with a catch-all line in
 * `_redirects` or with a `200.html` file.
 */
function namedFallback(): string | undefined {
  const [, page = "200.html"] = /^\s*\/\*\s+\/(\S*)\s+200\b/m.exec(readText("_redirects")) ?? [];
  return page.split("/").every(isPublic) ? resolveFile(page === "" ? "index.html" : page) : undefined;
}

function isApplication(): boolean {
  const page = readText("index.html");
  // A front page with scripts but no links indicates a single-page application. A multi-page site would link to its other
  // pages.
  const isOnlyScript = /<script[^<>]* src=/i.test(page) && !/<a\s/i.test(page);
  return EMPTY_MOUNT.test(page) || isOnlyScript || hasOnePage(root);
}

/** Reads a file as text. Removing zero bytes makes ASCII text in UTF-16 readable too. */
function readText(path: string): string {
  const file = resolveFile(path);
  return file === undefined ? "" : readFileSync(file, "utf8").replaceAll(/[\0\uFFFD]/g, "");
}

function hasOnePage(site: string): boolean {
  let pages = 0;
  const check = (directory: string): void => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      if (pages > 1) return;
      if (entry.isDirectory()) {
        if (isPublic(entry.name, directory === site ? 0 : 1)) check(join(directory, entry.name));
      } else if (/\.html?$/.test(entry.name) && !HELPER_PAGE.test(entry.name)) pages += 1;
    }
  };
  if (existsSync(site)) check(site);
  return pages === 1;
}

interface Page {
  readonly path: string;
  readonly status: number;
}

async function send(request: IncomingMessage, response: ServerResponse, page: Page): Promise<void> {
  const type = TYPES[extname(page.path).toLowerCase()] ?? "application/octet-stream";
  const { size } = statSync(page.path);
  const isCompressible = COMPRESSIBLE.test(type) && size >= COMPRESSED_BYTES_MIN && size <= SMALL_BYTES_MAX;
  const small = size <= SMALL_BYTES_MAX ? await readCached(page.path) : undefined;
  // Large files are not hashed. All instances of a deployment have the same files, so the deployment, path and size identify
  // the content.
  const etag = small?.etag ?? computeHash(`${DEPLOYMENT} ${page.path} ${size}`);
  response.setHeader("content-type", type);
  response.setHeader("cache-control", "public, max-age=0, must-revalidate");
  if (isCompressible) response.setHeader("vary", "accept-encoding");
  const encoding = isCompressible ? chooseEncoding(request) : undefined;
  const tag = encoding === undefined ? `"${etag}"` : `"${etag}-${encoding}"`;
  response.setHeader("etag", tag);
  if (page.status === 200 && isKnown(request, etag)) {
    response.writeHead(304).end();
    return;
  }
  const range = page.status === 200 ? parseRange(request, size, tag) : undefined;
  if (range === "outside") {
    response.writeHead(416, { "content-range": `bytes */${size}` }).end();
    return;
  }
  if (small !== undefined && encoding !== undefined && range === undefined) {
    const content = await compress(small, encoding);
    response.writeHead(page.status, { "content-encoding": encoding, "content-length": content.length });
    response.end(request.method === "HEAD" ? undefined : content);
    return;
  }
  const { start, end } = range ?? { start: 0, end: size - 1 };
  response.setHeader("accept-ranges", "bytes");
  if (range !== undefined) response.setHeader("content-range", `bytes ${start}-${end}/${size}`);
  response.writeHead(range === undefined ? page.status : 206, { "content-length": end - start + 1 });
  if (request.method === "HEAD" || size === 0) response.end();
  else if (small !== undefined) response.end(small.identity.subarray(start, end + 1));
  else await pipeline(createReadStream(page.path, { start, end }), response);
}

/** Returns whether the client already has the file, in any encoding. */
function isKnown(request: IncomingMessage, etag: string): boolean {
  const known = request.headers["if-none-match"];
  return known !== undefined && (known === "*" || known.includes(`"${etag}`));
}

function chooseEncoding(request: IncomingMessage): "br" | "gzip" | undefined {
  const accepted = (request.headers["accept-encoding"]?.toString() ?? "")
    .split(",")
    .filter((one) => !/;\s*q=0(\.0*)?\s*$/.test(one))
    .map((one) => one.replace(/;.*/, "").trim());
  return accepted.includes("br") ? "br" : accepted.includes("gzip") ? "gzip" : undefined;
}

interface Range {
  readonly start: number;
  readonly end: number;
}

/** Parses the Range header. A request for multiple ranges gets the whole file, which HTTP allows. */
function parseRange(request: IncomingMessage, size: number, tag: string): Range | "outside" | undefined {
  const condition = request.headers["if-range"];
  const [, first = "", last = ""] = /^bytes=(\d*)-(\d*)$/.exec(request.headers.range ?? "") ?? [];
  if ((first === "" && last === "") || (condition !== undefined && condition !== tag)) return undefined;
  const start = first === "" ? Math.max(0, size - Number(last)) : Number(first);
  const end = first === "" || last === "" ? size - 1 : Math.min(Number(last), size - 1);
  return start > end || start >= size ? "outside" : { start, end };
}

async function readCached(path: string): Promise<CachedFile> {
  const known = cache.get(path);
  if (known !== undefined) return known;
  const identity = await readFile(path);
  const small = { etag: computeHash(identity), identity, compressed: new Map<string, Promise<Uint8Array>>() };
  // A file and its compressed copies together never exceed twice the file's size.
  if (cachedBytes + 2 * identity.length <= CACHE_BYTES_MAX && !cache.has(path)) {
    cachedBytes += 2 * identity.length;
    cache.set(path, small);
  }
  return small;
}

function compress(small: CachedFile, encoding: "br" | "gzip"): Promise<Uint8Array> {
  const known = small.compressed.get(encoding);
  if (known !== undefined) return known;
  const content =
    encoding === "br" ? promisify(brotliCompress)(small.identity, BROTLI) : promisify(gzip)(small.identity);
  small.compressed.set(encoding, content);
  return content;
}

function computeHash(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("base64url").slice(0, 22);
}

function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(text);
}
