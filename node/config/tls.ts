/** The certificate of the HTTP API and its key, and the authority whose certificates clients need. All PEM. */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { isClosedEnough, type SecretContext } from './secrets.ts';
import { clip, unreadable } from './values.ts';

export interface TlsFiles {
  /** with its intermediate certificates; null: the API speaks plain HTTP */
  readonly cert: Uint8Array | null;
  readonly key: Uint8Array | null;
  /** null: clients need no certificate */
  readonly clientCa: Uint8Array | null;
  readonly certFile: string | null;
  readonly keyFile: string | null;
  readonly clientCaFile: string | null;
}

const DAY_MS = 86_400_000;
/** A guess: enough time to renew a certificate by hand. */
const SOON_DAYS = 14;

/** @returns the valid files; the others are reported as problems */
export function readTls(context: SecretContext, now = Date.now()): TlsFiles {
  const { given, complain, warn } = context;
  const [certFile, keyFile, clientCaFile] = ['CERT', 'KEY', 'CLIENT_CA'].map(
    (what) => given[`AETHEL_TLS_${what}_FILE`]?.trim() || null,
  ) as [string | null, string | null, string | null];
  const [cert, key, clientCa] = [
    read('AETHEL_TLS_CERT_FILE', certFile, context, (bytes) => new X509Certificate(bytes)),
    read('AETHEL_TLS_KEY_FILE', keyFile, context, (bytes) => createPrivateKey(bytes)),
    read('AETHEL_TLS_CLIENT_CA_FILE', clientCaFile, context, (bytes) => new X509Certificate(bytes)),
  ];
  if ((certFile === null) !== (keyFile === null))
    complain(
      `AETHEL_TLS_${certFile === null ? 'CERT' : 'KEY'}_FILE`,
      'is missing: TLS needs a certificate and its key',
    );
  else if (clientCaFile !== null && certFile === null)
    complain('AETHEL_TLS_CLIENT_CA_FILE', 'needs AETHEL_TLS_CERT_FILE and AETHEL_TLS_KEY_FILE');
  if (cert !== null && key !== null) judge(cert.parsed, key.parsed, now, complain, warn);
  const bytesOf = (file: { readonly bytes: Uint8Array } | null): Uint8Array | null => file?.bytes ?? null;
  return {
    cert: bytesOf(cert),
    key: bytesOf(key),
    clientCa: bytesOf(clientCa),
    certFile,
    keyFile,
    clientCaFile,
  };
}

function judge(
  cert: X509Certificate,
  key: KeyObject,
  now: number,
  complain: SecretContext['complain'],
  warn: SecretContext['warn'],
): void {
  if (!cert.checkPrivateKey(key)) complain('AETHEL_TLS_KEY_FILE', 'is not the key of the certificate');
  const daysLeft = Math.floor((Date.parse(cert.validTo) - now) / DAY_MS);
  if (daysLeft < 0) warn('AETHEL_TLS_CERT_FILE', `has expired: it was valid until ${cert.validTo}`);
  else if (daysLeft < SOON_DAYS) warn('AETHEL_TLS_CERT_FILE', `expires in ${daysLeft} days`);
}

function read<T>(
  name: string,
  path: string | null,
  context: SecretContext,
  parse: (bytes: Buffer) => T,
): { readonly bytes: Uint8Array; readonly parsed: T } | null {
  if (path === null) return null;
  const { files, complain } = context;
  let bytes: Uint8Array;
  try {
    bytes = files.read(path);
    if (name === 'AETHEL_TLS_KEY_FILE' && !isClosedEnough(name, path, files.exposure(path), context))
      return null;
  } catch (error) {
    complain(name, unreadable(error));
    return null;
  }
  try {
    return { bytes, parsed: parse(Buffer.from(bytes)) };
  } catch {
    complain(name, `${clip(path)} is not a ${name.includes('KEY') ? 'private key' : 'certificate'} in PEM`);
    return null;
  }
}
