/**
 * Requests to a server that does not lead go to the one that does. If that dies, they go to the next one, with the same id, so that a call is
 * carried out once and its caller gets its result.
 */

import { randomBytes } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";

import { HoldfastError, type ErrorSource } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import { checkAccess, type AccessRules } from "../http/access.ts";
import type { Forwarded, HttpHandler, HttpRequest, HttpResponse } from "../http/exchange.ts";
import type { ReceiveBudget } from "../http/receive-budget.ts";
import { readBody } from "../http/request-body.ts";
import { sendError } from "../http/response.ts";
import { CallLink, MISDIRECTED, RETRY_MS, type LinkOutcome } from "./call-link.ts";
import type { Lead, LeaderWatch } from "./leader-watch.ts";
import { outOfReach } from "./node.ts";
import type { PeerClient, PeerHandler } from "./peer-link.ts";

/** How long a request waits for a leader, ms. */
const PATIENCE_MS = 30_000;
/** A leader that refuses for a moment may be about to hand over. That shows within this time, ms. */
const HAND_OVER_MS = 2_000;
/** Answers up to this size are sent when they are complete, so that one that breaks off can be asked for again. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;
/** Says where the request came from, and is only believed on connections between servers. */
const FORWARDED_HEADER = "x-holdfast-forwarded";
const UNAVAILABLE = 503;
const BAD_REQUEST = 400;
/** Besides those with the status 503, these refusals say that nothing was started, and go away by themselves. */
const PASSING = new Set(["overloaded", "disk-full", "rate-limited"]);
/** These belong to one connection, and not to the request. */
const HOP_HEADERS = new Set(["connection", "keep-alive", "transfer-encoding", "upgrade", "expect", "date"]);

type Source = Extract<ErrorSource, "ingress" | "admin">;

export type ForwardingOptions = {
  readonly source: Source;
  readonly clock: Clock;
  readonly watch: LeaderWatch;
  readonly client: PeerClient;
  readonly rules: AccessRules;
  readonly limit: { readonly bytesMax: number; readonly name: string; readonly budget: ReceiveBudget };
  readonly onDefect: (error: unknown) => void;
};

type Request = {
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  readonly body: Uint8Array;
  /** Nobody waits for the answer any more. */
  isOver: boolean;
  /** Set by the attempt under way, and called when it is over. */
  giveUp: () => void;
};

type Answer = {
  /** The server has refused the request for now, or was replaced before it could tell. */
  readonly isUnavailable: boolean;
  /** Code of the server's own error, if it is known. */
  readonly refusal?: string | undefined;
  /** False if the answer broke off before any of it was sent. */
  readonly passOn: () => Promise<boolean> | boolean;
  readonly drop?: () => void;
};

/** "unreachable": the leader has not got the request. "lost": it may have. */
type Outcome = Answer | "unreachable" | "lost";
/** `until`: end of the wait for a connection, by `Clock.elapsed`. */
type Attempt = (lead: Lead, request: Request, forwarded: Forwarded, until: number) => Promise<Outcome>;

export function forwarding(options: ForwardingOptions): HttpHandler {
  const { source, rules, limit, onDefect } = options;
  // Operators are few, and some of their answers are streams.
  const attempt = source === "ingress" ? overLinks(options) : overHttp(options);
  return (req, res) => {
    const refuse = (error: unknown): void => sendError(res, error, source, onDefect);
    try {
      // Here, because the leader may have other names.
      checkAccess(rules, req);
      const take = (body: Uint8Array): void => {
        const request: Request = { req, res, body: new Uint8Array(body), isOver: false, giveUp: () => {} };
        res.on("close", () => {
          request.isOver = true;
          request.giveUp();
        });
        forward(options, attempt, request).catch(refuse);
      };
      readBody(req, limit, take, refuse);
    } catch (error) {
      refuse(error);
    }
  };
}

async function forward(
  { source, clock, watch }: ForwardingOptions,
  attempt: Attempt,
  request: Request,
): Promise<void> {
  const { req, res } = request;
  // Repeating a change that an operator has made could do something else the second time. What an operator only reads is asked for twice: if
  // it has cost two servers the lead, because it keeps them busy for too long, it would do so with all of them.
  let repeats = source === "ingress" ? Infinity : req.method === "GET" ? 1 : 0;
  const origin = { requestId: randomBytes(10).toString("hex"), client: req.socket.remoteAddress };
  let until = clock.elapsed() + PATIENCE_MS;
  let after = 0;
  let isRepeated = false;
  /** A leader may have accepted it. Its caller must then hear no refusal, after which clients send it again. */
  let mayBeAccepted = false;
  const notReady = (reason: string): HoldfastError =>
    mayBeAccepted ? lostAnswer() : new HoldfastError("not-ready", { reason });
  while (!request.isOver) {
    const lead = await watch.next(PATIENCE_MS, after);
    if (request.isOver || res.destroyed) return;
    if (lead === undefined) throw notReady("no server of the cluster leads");
    const answer = await attempt(lead, request, { ...origin, isRepeated }, until);
    if (answer === "unreachable") {
      if (clock.elapsed() >= until) throw notReady(outOfReach(lead.node));
      continue;
    }
    isRepeated = true;
    if (answer !== "lost" && (answer.isUnavailable || (mayBeAccepted && PASSING.has(answer.refusal ?? "")))) {
      mayBeAccepted ||= answer.refusal === "outcome-unknown";
      const isReplaced = (await watch.next(HAND_OVER_MS, lead.epoch)) !== undefined;
      if (isReplaced || (mayBeAccepted && source === "ingress")) {
        answer.drop?.();
        if (isReplaced) after = lead.epoch;
        else if (clock.elapsed() >= until) throw lostAnswer();
        continue;
      }
    }
    if (answer !== "lost" && (await answer.passOn())) return;
    if (repeats-- === 0) throw lostAnswer();
    mayBeAccepted = true;
    // It may have waited for its result for days.
    until = clock.elapsed() + PATIENCE_MS;
  }
}

function lostAnswer(): HoldfastError {
  const message = "The leading server has gone before it could tell whether this was done";
  return new HoldfastError("outcome-unknown", {}, { message });
}

function headersOf({ req, body }: Request): IncomingHttpHeaders {
  const headers: IncomingHttpHeaders = {};
  for (const [name, value] of Object.entries(req.headers))
    if (value !== undefined && !HOP_HEADERS.has(name)) headers[name] = value;
  headers["content-length"] = String(body.length);
  return headers;
}

/** All requests on one connection. */
function overLinks(options: ForwardingOptions): Attempt {
  const links = new WeakMap<Lead, CallLink>();
  const toOlderLeader = overHttp(options);
  return async (lead, request, forwarded, until) => {
    const { req, res, body } = request;
    const link = links.get(lead) ?? new CallLink(options.clock, options.client, lead);
    links.set(lead, link);
    const outcome = await new Promise<LinkOutcome>((settle) => {
      const { method = "GET", url = "/" } = req;
      request.giveUp = link.send({
        request: { method, url, headers: headersOf(request), forwarded },
        body,
        until,
        settle,
      });
    });
    if (outcome === "unsupported") return toOlderLeader(lead, request, forwarded, until);
    if (typeof outcome === "string") return outcome;
    const { status, headers, refusal } = outcome;
    const passOn = (): boolean => {
      if (res.headersSent || res.destroyed) return true;
      // This server counts the request, and so also its refusal.
      if (refusal !== undefined) res.refusal = refusal;
      res.writeHead(status, [...headers]);
      res.end(outcome.body);
      return true;
    };
    return {
      // A pause holds under any leader, so its refusal waits for no other one.
      isUnavailable: status === UNAVAILABLE && refusal !== undefined && refusal !== "paused",
      refusal,
      passOn,
    };
  };
}

/** Each request on a connection of its own. */
function overHttp({ source, clock, client }: ForwardingOptions): Attempt {
  return ({ node, over }, request, forwarded) =>
    new Promise((resolve) => {
      const { method = "GET", url: path = "/" } = request.req;
      const headers = { ...headersOf(request), [FORWARDED_HEADER]: JSON.stringify({ source, ...forwarded }) };
      // A signal of its own, because Node warns of many listeners on one.
      const sent = client.request(node, { method, path, headers, signal: AbortSignal.any([over]) });
      request.giveUp = () => sent.destroy();
      const unreachable = (): void => void clock.after(RETRY_MS, () => resolve("unreachable"));
      let isConnected = false;
      sent.once("socket", (socket) => {
        isConnected = !socket.connecting;
        if (!isConnected) socket.once("secureConnect", () => (isConnected = true));
      });
      sent.once("response", (answer) => {
        const drop = (): void => void answer.resume();
        if (answer.statusCode === MISDIRECTED) {
          drop();
          unreachable();
        } else
          resolve({
            isUnavailable: answer.statusCode === UNAVAILABLE,
            passOn: () => relay(answer, request.res),
            drop,
          });
      });
      sent.on("error", () => (isConnected ? resolve("lost") : unreachable()));
      sent.end(request.body);
    });
}

async function relay(answer: IncomingMessage, res: HttpResponse): Promise<boolean> {
  const headers: string[] = [];
  for (let at = 0; at < answer.rawHeaders.length; at += 2) {
    const name = answer.rawHeaders[at] ?? "";
    if (!HOP_HEADERS.has(name.toLowerCase())) headers.push(name, answer.rawHeaders[at + 1] ?? "");
  }
  const status = answer.statusCode ?? UNAVAILABLE;
  const isLarge = !(Number(answer.headers["content-length"]) <= KEPT_BYTES_MAX);
  if ("write" in res && isLarge) {
    res.writeHead(status, headers);
    answer.on("error", () => res.destroy());
    answer.pipe(res);
    return true;
  }
  try {
    const pieces: Buffer[] = [];
    for await (const piece of answer) pieces.push(piece as Buffer);
    if (!answer.complete) return false;
    if (res.headersSent || res.destroyed) return true;
    res.writeHead(status, headers);
    res.end(Buffer.concat(pieces));
    return true;
  } catch {
    return false; // The connection broke.
  }
}

/** Serves the requests that other servers pass on. `handlerOf`: undefined while this server does not lead. */
export function receiveForwarded(
  handlerOf: (source: Source) => HttpHandler | undefined,
  onDefect: (error: unknown) => void,
): PeerHandler {
  return (req, res) => {
    const about = req.headers[FORWARDED_HEADER];
    if (typeof about !== "string") {
      res.writeHead(BAD_REQUEST).end();
      return;
    }
    const { source, ...forwarded } = JSON.parse(about) as Forwarded & { readonly source: Source };
    const handler = handlerOf(source);
    if (handler === undefined) {
      res.writeHead(MISDIRECTED).end();
      return;
    }
    delete req.headers[FORWARDED_HEADER];
    const known = Object.assign(req, { forwarded });
    try {
      handler(known, res);
    } catch (error) {
      sendError(res, error, source, onDefect);
    }
  };
}
