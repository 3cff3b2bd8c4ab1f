import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";

import { errorSummary } from "../../model/error-messages.ts";
import type { TlsCertificateManager, CertificateState } from "../../model/interfaces/certificates.ts";
import type { SlipwayClock } from "../../model/interfaces/clock.ts";
import { replaceFileSync } from "../../secrets/private-files.ts";
import { lookUpHostEntry, type Certificate } from "../edge-listener.ts";
import {
  checkCertificate,
  readCertificates,
  certFolderFingerprint,
  type FoundCertificates,
} from "./certificate-files.ts";
import { certificateState, type ServedCertificate } from "./certificate-state.ts";
import { failedAcmeOrder, inFlightOrderFailure, OrderError, type AcmeFailure } from "./order-failures.ts";

/** The interval between checks of the directories. */
const POLL_MS = 10_000;
/** A certificate is renewed when a third of its lifetime remains, but no more than this long before it expires. */
const RENEWAL_MS_MAX = 30 * 86_400_000;
/**
 * The minimum lifetime of an acceptable certificate. A certificate with a shorter lifetime would need to be reordered at
 * every check.
 */
const LIFE_MS_MIN = 1.5 * POLL_MS;
/** The maximum number of concurrent orders. */
const ORDERS_MAX = 8;

export interface CertRenewerOptions {
  readonly clock: SlipwayClock;
  /** The directory with user-supplied certificates, which Slipway never renews. */
  readonly userFolder: string | undefined;
  /** The directory with ordered certificates and the record of failed orders. */
  readonly ownFolder: string;
  /**
   * Orders a certificate for a host name, and returns it with its private key as PEM. If undefined, no certificates are
   * ordered.
   */
  readonly order: ((host: string, signal: AbortSignal) => Promise<string>) | undefined;
  /**
   * Describes the authority that `order` uses: whether it may sign internal names, and the ACME account. Failures that were
   * recorded for a different account do not delay orders.
   */
  readonly authority?: { readonly isPrivate: boolean; readonly account: string } | undefined;
  /** Returns the host names that receive traffic. */
  readonly hosts: () => readonly string[];
  readonly onCertificates: (all: readonly Certificate[]) => void;
  readonly onWarning: (message: string) => void;
}

/** Order failures keyed by host name. */
type Failures = Readonly<Record<string, AcmeFailure>>;

/**
 * Maintains a certificate for every host name. Certificates come from the user's directory, which is reread when it changes,
 * or are ordered. All persistent state is in files. Orders run in the background, so one host name does not block the
 * others.
 */
export class CertificateRenewer implements TlsCertificateManager {
  readonly #options: CertRenewerOptions;
  readonly #closing = new AbortController();
  readonly #ordering = new Set<string>();
  #state = "";
  /** The contents of the user's directory at the last successful read. */
  #users: FoundCertificates = { certificates: [], problems: [] };
  /** The warnings already reported about the user's directory. */
  #warnings: readonly string[] = [];
  /** The served certificates, keyed by host name. */
  #served: ReadonlyMap<string, ServedCertificate> = new Map();
  /** The earliest expiry of a served certificate, in epoch milliseconds. */
  #firstEnd = 0;
  /** The reasons why user-supplied files are not used, keyed by host name. */
  #fileProblems: ReadonlyMap<string, string> = new Map();
  /** The state of each host name as last reported to the listener. */
  #reported: ReadonlyMap<string, string> = new Map();
  #listener: (hosts: readonly string[]) => void = () => undefined;

  constructor(options: CertRenewerOptions) {
    this.#options = options;
    mkdirSync(options.ownFolder, { recursive: true, mode: 0o700 });
  }

  /** Runs periodic checks until `close` is called. */
  async run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      this.#check();
      await this.#options.clock.sleep(POLL_MS, signal).catch(() => undefined);
    }
  }

  close(): void {
    this.#closing.abort();
  }

  stateOf(host: string): CertificateState {
    return this.#hostState(host, this.#failures(), this.#options.hosts().includes(host));
  }

  retry(host: string): void {
    const failure = this.#failures()[host];
    if (failure !== undefined && !this.#ordering.has(host))
      this.#recordFailure(host, { ...failure, retryAt: 0 });
    this.#check();
  }

  onChange(listener: (hosts: readonly string[]) => void): void {
    this.#listener = listener;
  }

  /** Rereads the directories if they have changed or a certificate in them has expired. */
  read(): void {
    const { clock, userFolder, ownFolder, onCertificates } = this.#options;
    const state = `${certFolderFingerprint(ownFolder)}\n${userFolder === undefined ? "" : stateOrReason(userFolder)}`;
    const now = clock.now();
    if (state === this.#state && now < this.#firstEnd) return;
    if (userFolder !== undefined) this.#readUsers(userFolder, now);
    const users = this.#users.certificates.filter(
      ({ certificate }) => expiryTime(new X509Certificate(certificate)) > now,
    );
    this.#fileProblems = new Map(
      this.#users.problems.flatMap(({ hosts, message }) => hosts.map((host) => [host, message])),
    );
    const userHosts = new Map(users.map((each) => [each.host, each]));
    const own = readCertificates(ownFolder, now).certificates.filter(
      ({ host }) => lookUpHostEntry(userHosts, host) === undefined,
    );
    this.#served = new Map(
      [...own, ...users].map((each) => [each.host, this.#describe(each, userHosts.has(each.host))]),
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
      this.#warnings = [`The --certificates directory cannot be read: ${errorSummary(error)}`];
    }
    for (const warning of this.#warnings) if (!before.includes(warning)) this.#options.onWarning(warning);
  }

  #describe({ host, certificate }: Certificate, isUsers: boolean): ServedCertificate {
    const leaf = new X509Certificate(certificate);
    const [, issuer = "unknown"] = /^O=(.+)$/m.exec(leaf.issuer) ?? /^CN=(.+)$/m.exec(leaf.issuer) ?? [];
    const validUntil = expiryTime(leaf);
    if (isUsers) return { issuer, validUntil, renewAt: Infinity, isUsers };
    // Authorities backdate certificates, so measure the lifetime from when the file was written.
    const written = statSync(this.#hostFile(host), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const started = Math.min(Math.max(leaf.validFromDate.getTime(), written), this.#options.clock.now());
    return {
      issuer,
      validUntil,
      renewAt: validUntil - Math.min((validUntil - started) / 3, RENEWAL_MS_MAX),
      isUsers,
    };
  }

  #check(): void {
    if (this.#closing.signal.aborted) return;
    try {
      this.read();
      this.#beginOrders();
      this.#notifyChanges();
    } catch (error) {
      this.#options.onWarning(`Could not check the certificates: ${errorSummary(error)}`);
    }
  }

  #beginOrders(): void {
    const { clock, hosts, order } = this.#options;
    if (order === undefined) return;
    const failures = this.#failures();
    const countOf = (host: string): number => failures[host]?.count ?? 0;
    const now = clock.now();
    const due = hosts()
      .filter((host) => this.#isCheckable(host) && this.#needsCertificate(host) && !this.#ordering.has(host))
      .filter((host) => (failures[host]?.retryAt ?? 0) <= now)
      .toSorted((one, other) => countOf(one) - countOf(other));
    for (const host of due.slice(0, ORDERS_MAX - this.#ordering.size)) {
      // Record the attempt before placing the order. This prevents repeated orders if Slipway keeps crashing or cannot write
      // to disk.
      this.#recordFailure(host, inFlightOrderFailure(countOf(host), now));
      this.#ordering.add(host);
      void this.#order(host, countOf(host), order);
    }
  }

  /** Orders a certificate and records the outcome. Never rejects. */
  async #order(
    host: string,
    failures: number,
    order: NonNullable<CertRenewerOptions["order"]>,
  ): Promise<void> {
    const { clock, onWarning } = this.#options;
    const { signal } = this.#closing;
    try {
      this.#store(host, await order(host, signal));
    } catch (error) {
      if (signal.aborted) return;
      const failure = failedAcmeOrder(
        error,
        failures,
        clock.now(),
        lookUpHostEntry(this.#served, host)?.validUntil,
      );
      const { reason, hint = "", retryAt } = failure;
      const minutes = Math.ceil((retryAt - clock.now()) / 60_000);
      const wait = minutes < 60 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
      onWarning(`No certificate for ${host}: ${`${reason} ${hint}`.trim()} Retrying in ${wait}.`);
      try {
        this.#recordFailure(host, failure);
      } catch {
        // The record written before the order remains, and the next check reports the write error.
      }
    }
    this.#ordering.delete(host);
    queueMicrotask(() => this.#check());
  }

  /** Validates and stores a new certificate. An unusable one does not replace the previous certificate. */
  #store(host: string, pem: string): void {
    const now = this.#options.clock.now();
    try {
      checkCertificate(pem, host, now + LIFE_MS_MIN);
    } catch (error) {
      const hint = "Check this machine's clock, and contact the authority's operator.";
      throw new OrderError(
        `The certificate authority returned an unusable certificate: ${errorSummary(error)}`,
        {
          kind: "refused",
          hint,
        },
      );
    }
    replaceFileSync(this.#hostFile(host), pem);
    utimesSync(this.#hostFile(host), new Date(now), new Date(now));
    if (this.#closing.signal.aborted) return;
    this.#state = "";
    this.read();
    if (this.#needsCertificate(host)) throw new Error(`${this.#hostFile(host)} cannot be used.`);
    this.#recordFailure(host, undefined);
  }

  #needsCertificate(host: string): boolean {
    return (lookUpHostEntry(this.#served, host)?.renewAt ?? 0) <= this.#options.clock.now();
  }

  /** Returns whether the authority could validate the host name. */
  #isCheckable(host: string): boolean {
    if (!host.includes(".") || isIP(host) !== 0 || /\.(localhost|invalid)$/.test(host)) return false;
    return this.#options.authority?.isPrivate === true || !/\.(local|internal|test|home\.arpa)$/.test(host);
  }

  #hostState(host: string, failures: Failures, isInUse: boolean): CertificateState {
    const { clock, order } = this.#options;
    return certificateState({
      served: lookUpHostEntry(this.#served, host),
      failure: this.#ordering.has(host) ? undefined : failures[host],
      fileProblem: lookUpHostEntry(this.#fileProblems, host),
      isCheckable: this.#isCheckable(host),
      isOrdering: order !== undefined,
      isInUse,
      now: clock.now(),
    });
  }

  #notifyChanges(): void {
    const failures = this.#failures();
    const states = new Map(
      this.#options.hosts().map((host) => [host, JSON.stringify(this.#hostState(host, failures, true))]),
    );
    const before = this.#reported;
    this.#reported = states;
    // Skip newly added host names. The caller that added one has already received its state.
    const changed = [...states].filter(([host, state]) => (before.get(host) ?? state) !== state);
    if (changed.length > 0) this.#listener(changed.map(([host]) => host));
  }

  get #failureFile(): string {
    return join(this.#options.ownFolder, "failures.json");
  }

  #hostFile(host: string): string {
    return join(this.#options.ownFolder, `${host}.pem`);
  }

  #failures(): Failures {
    const ours = this.#options.authority?.account;
    try {
      const all = Object.entries(JSON.parse(readFileSync(this.#failureFile, "utf8")) as Failures);
      return Object.fromEntries(all.filter(([, { account = ours }]) => account === ours));
    } catch {
      return {}; // No order has failed yet.
    }
  }

  #recordFailure(host: string, failure: AcmeFailure | undefined): void {
    const record = failure && { ...failure, account: this.#options.authority?.account };
    replaceFileSync(this.#failureFile, JSON.stringify({ ...this.#failures(), [host]: record }));
  }
}

function expiryTime({ validToDate }: X509Certificate): number {
  return validToDate.getTime();
}

function stateOrReason(folder: string): string {
  try {
    return certFolderFingerprint(folder);
  } catch (error) {
    return errorSummary(error);
  }
}
