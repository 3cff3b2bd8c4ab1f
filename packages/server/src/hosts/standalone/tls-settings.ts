/** Opens the certificates that the configuration specifies. An unusable file fails startup. */

import type { SecureVersion } from "node:tls";

import { ReloadingCertificate, type ServerTlsOptions } from "../../base/index.ts";
import { invalidSetting, type Config } from "./config.ts";

export type ListenerTls = {
  /** Undefined if TLS is off. */
  readonly ingress: ServerTlsOptions | undefined;
  readonly admin: ServerTlsOptions | undefined;
  /** One entry per certificate file, even if both listeners use it. */
  readonly certificates: readonly ReloadingCertificate[];
};

/** Opens the certificates and keeps reloading them until `opened` is disposed. Rejects with `config-invalid`. */
export async function loadTls(values: Config, opened: AsyncDisposableStack): Promise<ListenerTls> {
  const certificates: ReloadingCertificate[] = [];
  const tlsOf = async (listener: "ingress" | "admin"): Promise<ServerTlsOptions | undefined> => {
    const [certKey, keyKey] = [`${listener}.tls.certFile`, `${listener}.tls.keyFile`] as const;
    const files = { certFile: values[certKey], keyFile: values[keyKey] };
    if (files.certFile === "") {
      if (files.keyFile === "") return undefined;
      throw invalidSetting(certKey, `it is empty, but ${keyKey} is set`);
    }
    const isSame = ({ files: { certFile, keyFile } }: ReloadingCertificate): boolean =>
      certFile === files.certFile && keyFile === files.keyFile;
    let certificate = certificates.find(isSame);
    if (certificate === undefined) {
      certificate = await ReloadingCertificate.open(files).catch((error: Error) => {
        throw invalidSetting(certKey, error.message);
      });
      opened.use(certificate);
      certificates.push(certificate);
    }
    return { certificate, minVersion: VERSIONS[values[`${listener}.tls.minVersion`]] ?? "TLSv1.2" };
  };
  return { ingress: await tlsOf("ingress"), admin: await tlsOf("admin"), certificates };
}

/** Maps the lowercase setting values to Node's TLS version names. */
const VERSIONS: Readonly<Record<string, SecureVersion>> = { "tlsv1.2": "TLSv1.2", "tlsv1.3": "TLSv1.3" };
