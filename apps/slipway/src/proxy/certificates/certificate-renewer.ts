import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";

import { reasonOf } from "../../model/error-reason.ts";
import type { Certificates, CertificateState } from "../../model/interfaces/certificates.ts";
import type { Clock } from "../../model/interfaces/clock.ts";
import { findForHost, type Certificate } from "../certificate.ts";
import {
  checkCertificate,
  readCertificates,
  stateOf,
  writePrivate,
  type FoundCertificates,
} from "./certificate-files.ts";
import { certificateState, type ServedCertificate } from "./certificate-state.ts";
import { failed, interrupted, OrderError, type OrderFailure } from "./order-failures.ts";

/** How often the folders are looked at, ms. */
const LOOK_MS = 10_000;
/** A certificate is renewed when a third of its life is left, and never earlier than this before its end, ms. */
const RENEWAL_MS_MAX = 30 * 86_400_000;
/** A certificate with a shorter life would have to be ordered at every look, ms. */
const LIFE_MS_MIN = 1.5 * LOOK_MS;
/** Orders that are under way at a time. */
const ORDERS_MAX = 8;
const PRIVATE_FOLDER = 0o700;

export interface RenewerOptions {
  readonly clock: Clock;
  /** The users' certificates. They are never renewed here. */
  readonly userFolder: string | undefined;
  /** Those that were ordered, and when orders failed. */
  readonly ownFolder: string;
  /** Orders a certificate for a host name: with its private key, as PEM. Undefined: none are ordered. */
  readonly order: ((host: string, signal: AbortSignal) => Promise<string>) | undefined;
  /** Whom `order` asks: whether it may sign internal names, and for which account. Failures of another account hold nothing up. */
  readonly authority?: { readonly isPrivate: boolean; readonly account: string } | undefined;
  /** Host names that visitors use. */
  readonly hosts: () => readonly string[];
  readonly onCertificates: (all: readonly Certificate[]) => void;
  readonly onWarning: (message: string) => void;
}

/** By host name. */
type Failures = Readonly<Record<string, OrderFailure>>;

/**
 * Keeps a certificate for every host name: those in the users' folder, which is read again when it changes, and those that it orders.
 * Its files are all that it knows. It waits for no order, so that one host name holds up nothing else.
 */
export class CertificateRenewer implements Certificates {
  readonly #options: RenewerOptions;
  readonly #closing = new AbortController();
  /** Host names whose order is under way. */
  readonly #ordering = new Set<string>();
  #state = "";
  /** What the users' folder had when it could last be read. */
  #users: FoundCertificates = { certificates: [], problems: [] };
  /** What has been said about it. */
  #warnings: readonly string[] = [];
  /** What is served, by host name. */
  #served: ReadonlyMap<string, ServedCertificate> = new Map();
  /** When the first of them expires, ms since the epoch. */
  #firstEnd = 0;
  /** Why files of the user's are not used, by host name. */
  #fileProblems: ReadonlyMap<string, string> = new Map();
  /** What the listener knows of each host name. */
  #told: ReadonlyMap<string, string> = new Map();
  #listener: (hosts: readonly string[]) => void = () => undefined;

  constructor(options: RenewerOptions) {
    this.#options = options;
    mkdirSync(options.ownFolder, { recursive: true, mode: PRIVATE_FOLDER });
  }

  /** Looks until it is closed. */
  async run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      this.#look();
      await this.#options.clock.sleep(LOOK_MS, signal).catch(() => undefined);
    }
  }

  close(): void {
    this.#closing.abort();
  }

  stateOf(host: string): CertificateState {
    return this.#stateOf(host, this.#failures(), this.#options.hosts().includes(host));
  }

  retry(host: string): void {
    const failure = this.#failures()[host];
    if (failure !== undefined && !this.#ordering.has(host)) this.#note(host, { ...failure, retryAt: 0 });
    this.#look();
  }

  onChange(listener: (hosts: readonly string[]) => void): void {
    this.#listener = listener;
  }

  /** Reads the folders if they have changed, or if something in them has expired. */
  read(): void {
    const { clock, userFolder, ownFolder, onCertificates } = this.#options;
    const state = `${stateOf(ownFolder)}\n${userFolder === undefined ? "" : stateOrReason(userFolder)}`;
    const now = clock.now();
    if (state === this.#state && now < this.#firstEnd) return;
    if (userFolder !== undefined) this.#readUsers(userFolder, now);
    const users = this.#users.certificates.filter(
      ({ certificate }) => endOf(new X509Certificate(certificate)) > now,
    );
    this.#fileProblems = new Map(
      this.#users.problems.flatMap(({ hosts, message }) => hosts.map((host) => [host, message])),
    );
    const userHosts = new Map(users.map((each) => [each.host, each]));
    const own = readCertificates(ownFolder, now).certificates.filter(
      ({ host }) => findForHost(userHosts, host) === undefined,
    );
    this.#served = new Map(
      [...own, ...users].map((each) => [each.host, this.#factsOf(each, userHosts.has(each.host))]),
    );
    this.#firstEnd = Math.min(...[...this.#served.values()].map(({ validUntil }) => validUntil));
    this.#state = state;
    onCertificates([...own, ...users]);
  }

  #readUsers(folder: string, now: number): void {
    const before = this.#warnings;
    try {
      this.#users = readCertificates(folder, now);
      this.#warnings = this.#users.problems.map(({ message }) => message);
    } catch (error) {
      this.#warnings = [`The folder of --certificates cannot be read: ${reasonOf(error)}`];
    }
    for (const warning of this.#warnings) if (!before.includes(warning)) this.#options.onWarning(warning);
  }

  #factsOf({ host, certificate }: Certificate, isUsers: boolean): ServedCertificate {
    const leaf = new X509Certificate(certificate);
    const [, issuer = "unknown"] = /^O=(.+)$/m.exec(leaf.issuer) ?? /^CN=(.+)$/m.exec(leaf.issuer) ?? [];
    const validUntil = endOf(leaf);
    if (isUsers) return { issuer, validUntil, renewAt: Infinity, isUsers };
    // Authorities date certificates back, so a life begins when its file is written.
    const written = statSync(this.#fileOf(host), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const begun = Math.min(Math.max(leaf.validFromDate.getTime(), written), this.#options.clock.now());
    return {
      issuer,
      validUntil,
      renewAt: validUntil - Math.min((validUntil - begun) / 3, RENEWAL_MS_MAX),
      isUsers,
    };
  }

  #look(): void {
    if (this.#closing.signal.aborted) return;
    try {
      this.read();
      this.#beginOrders();
      this.#tellChanges();
    } catch (error) {
      this.#options.onWarning(`The certificates could not be looked at: ${reasonOf(error)}`);
    }
  }

  #beginOrders(): void {
    const { clock, hosts, order } = this.#options;
    if (order === undefined) return;
    const failures = this.#failures();
    const countOf = (host: string): number => failures[host]?.count ?? 0;
    const now = clock.now();
    const due = hosts()
      .filter((host) => this.#isCheckable(host) && this.#needsOne(host) && !this.#ordering.has(host))
      .filter((host) => (failures[host]?.retryAt ?? 0) <= now)
      .toSorted((one, other) => countOf(one) - countOf(other));
    for (const host of due.slice(0, ORDERS_MAX - this.#ordering.size)) {
      // Noted first: a Slipway that keeps crashing, or cannot write, must not keep ordering.
      this.#note(host, interrupted(countOf(host), now));
      this.#ordering.add(host);
      void this.#order(host, countOf(host), order);
    }
  }

  /** Never rejects. */
  async #order(host: string, failures: number, order: NonNullable<RenewerOptions["order"]>): Promise<void> {
    const { clock, onWarning } = this.#options;
    const { signal } = this.#closing;
    try {
      this.#keep(host, await order(host, signal));
    } catch (error) {
      if (signal.aborted) return;
      const failure = failed(error, failures, clock.now(), findForHost(this.#served, host)?.validUntil);
      const { reason, hint = "", retryAt } = failure;
      const minutes = Math.ceil((retryAt - clock.now()) / 60_000);
      const wait = minutes < 60 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
      onWarning(`No certificate for ${host}: ${`${reason} ${hint}`.trim()} It is tried again in ${wait}.`);
      try {
        this.#note(host, failure);
      } catch {
        // What was noted before the order stands, and the next look reports why nothing can be written.
      }
    }
    this.#ordering.delete(host);
    queueMicrotask(() => this.#look());
  }

  /** What cannot be used does not replace the certificate before it. */
  #keep(host: string, pem: string): void {
    const now = this.#options.clock.now();
    try {
      checkCertificate(pem, host, now + LIFE_MS_MIN);
    } catch (error) {
      const hint = "Check the clock of this machine, and ask those who run the authority.";
      throw new OrderError(`What the authority sent cannot be used: ${reasonOf(error)}`, {
        kind: "refused",
        hint,
      });
    }
    writePrivate(this.#fileOf(host), pem);
    utimesSync(this.#fileOf(host), new Date(now), new Date(now));
    if (this.#closing.signal.aborted) return;
    this.#state = "";
    this.read();
    if (this.#needsOne(host)) throw new Error(`${this.#fileOf(host)} cannot be used.`);
    this.#note(host, undefined);
  }

  #needsOne(host: string): boolean {
    return (findForHost(this.#served, host)?.renewAt ?? 0) <= this.#options.clock.now();
  }

  /** Whether the authority could ask the host name. */
  #isCheckable(host: string): boolean {
    if (!host.includes(".") || isIP(host) !== 0 || /\.(localhost|invalid)$/.test(host)) return false;
    return this.#options.authority?.isPrivate === true || !/\.(local|internal|test|home\.arpa)$/.test(host);
  }

  #stateOf(host: string, failures: Failures, isInUse: boolean): CertificateState {
    const { clock, order } = this.#options;
    return certificateState({
      served: findForHost(this.#served, host),
      failure: this.#ordering.has(host) ? undefined : failures[host],
      fileProblem: findForHost(this.#fileProblems, host),
      isCheckable: this.#isCheckable(host),
      isOrdering: order !== undefined,
      isInUse,
      now: clock.now(),
    });
  }

  #tellChanges(): void {
    const failures = this.#failures();
    const states = new Map(
      this.#options.hosts().map((host) => [host, JSON.stringify(this.#stateOf(host, failures, true))]),
    );
    const before = this.#told;
    this.#told = states;
    // Who has just added a host name has been told of it.
    const changed = [...states].filter(([host, state]) => (before.get(host) ?? state) !== state);
    if (changed.length > 0) this.#listener(changed.map(([host]) => host));
  }

  get #failureFile(): string {
    return join(this.#options.ownFolder, "failures.json");
  }

  #fileOf(host: string): string {
    return join(this.#options.ownFolder, `${host}.pem`);
  }

  #failures(): Failures {
    const ours = this.#options.authority?.account;
    try {
      const all = Object.entries(JSON.parse(readFileSync(this.#failureFile, "utf8")) as Failures);
      return Object.fromEntries(all.filter(([, { account = ours }]) => account === ours));
    } catch {
      return {}; // None has failed yet.
    }
  }

  #note(host: string, failure: OrderFailure | undefined): void {
    const noted = failure && { ...failure, account: this.#options.authority?.account };
    writePrivate(this.#failureFile, JSON.stringify({ ...this.#failures(), [host]: noted }));
  }
}

function endOf({ validToDate }: X509Certificate): number {
  return validToDate.getTime();
}

function stateOrReason(folder: string): string {
  try {
    return stateOf(folder);
  } catch (error) {
    return reasonOf(error);
  }
}
