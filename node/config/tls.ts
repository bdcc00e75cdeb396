/** The certificate of the HTTP API and its key, and the authority whose certificates clients need. All PEM. */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { codeOf } from '../errors.ts';
import { checkPermissions, type SecretContext } from './secrets.ts';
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

/** When a certificate is valid, ms since the epoch. */
export interface Validity {
  /** the setting that names its file */
  readonly setting: string;
  readonly subject: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

const DAY_MS = 86_400_000;
/** A guess: enough time to renew a certificate by hand. */
const SOON_DAYS = 14;
const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----[^-]*-----END \1-----/g;
/** What a half-written block leaves outside the whole ones. Other text may be a comment. */
const PEM_FRAGMENT = /-----(BEGIN|END)|(^|\n)-+[A-Z]*$/;
/** With any other key the server starts, but every handshake fails (RFC 8446, 4.2.3; RFC 8734). */
const SIGNING_KEYS = /^(rsa|ed25519|ed448|prime256v1|secp(384|521)r1|brainpoolP(256|384|512)r1)/;

/** @returns the valid files; the others are reported as problems */
export function readTls(context: SecretContext): TlsFiles & { readonly certificates: readonly Validity[] } {
  const { given, complain, warn } = context;
  const [certFile, keyFile, clientCaFile] = ['CERT', 'KEY', 'CLIENT_CA'].map(
    (what) => given[`AETHEL_TLS_${what}_FILE`]?.trim() || null,
  ) as [string | null, string | null, string | null];
  const [cert, key, clientCa] = [
    read('AETHEL_TLS_CERT_FILE', certFile, context, certificatesIn),
    read('AETHEL_TLS_KEY_FILE', keyFile, context, (bytes) => createPrivateKey(bytes)),
    read('AETHEL_TLS_CLIENT_CA_FILE', clientCaFile, context, certificatesIn),
  ];
  if ((certFile === null) !== (keyFile === null))
    complain(
      `AETHEL_TLS_${certFile === null ? 'CERT' : 'KEY'}_FILE`,
      'is missing: TLS needs a certificate and its key',
    );
  else if (clientCaFile !== null && certFile === null)
    complain('AETHEL_TLS_CLIENT_CA_FILE', 'needs AETHEL_TLS_CERT_FILE and AETHEL_TLS_KEY_FILE');
  if (key !== null && cert?.parsed[0]?.checkPrivateKey(key.parsed) === false)
    complain('AETHEL_TLS_KEY_FILE', 'is not the key of the certificate');
  else if (cert !== null && key !== null) {
    const problem = whyUnusable(cert.bytes, key.bytes, key.parsed);
    if (problem !== null) complain('AETHEL_TLS_CERT_FILE', `cannot be used for TLS 1.3: ${problem}`);
  }
  const certificates = [cert, clientCa].flatMap((file) => {
    if (file === null) return [];
    const all = file.parsed.map((one) => validityOf(file.name, one));
    const problem = notValid(all) ?? expiring(all);
    if (problem !== undefined) warn(file.name, problem);
    return all;
  });
  const bytesOf = (file: { readonly bytes: Uint8Array } | null): Uint8Array | null => file?.bytes ?? null;
  return {
    cert: bytesOf(cert),
    key: bytesOf(key),
    clientCa: bytesOf(clientCa),
    certFile,
    keyFile,
    clientCaFile,
    certificates,
  };
}

/** Describes a certificate that is valid now, but not for long. */
export function expiring(certificates: readonly Validity[], now = Date.now()): string | undefined {
  const one = certificates.find(({ untilMs }) => now <= untilMs && untilMs < now + SOON_DAYS * DAY_MS);
  return (
    one && `the TLS certificate ${one.subject} expires in ${Math.floor((one.untilMs - now) / DAY_MS)} days`
  );
}

/** Describes a certificate with which handshakes fail now. */
export function notValid(certificates: readonly Validity[], now = Date.now()): string | undefined {
  const one = certificates.find(({ fromMs, untilMs }) => now < fromMs || untilMs < now);
  if (one === undefined) return undefined;
  const [what, ms] = now < one.fromMs ? ['is not valid before', one.fromMs] : ['has expired on', one.untilMs];
  return `the TLS certificate ${one.subject} ${what} ${new Date(ms).toISOString()}`;
}

function whyUnusable(cert: Uint8Array, key: Uint8Array, parsed: KeyObject): string | null {
  const kind = parsed.asymmetricKeyDetails?.namedCurve ?? parsed.asymmetricKeyType ?? 'unknown';
  if (!SIGNING_KEYS.test(kind)) return `its key is of the type ${kind}`;
  try {
    // Loaded only here: most nodes have no certificate.
    process
      .getBuiltinModule('node:tls')
      .createSecureContext({ cert: Buffer.from(cert), key: Buffer.from(key) });
    return null;
  } catch (error) {
    return codeOf(error);
  }
}

function validityOf(
  setting: string,
  { subject, serialNumber, validFrom, validTo }: X509Certificate,
): Validity {
  const name = (subject || serialNumber).replaceAll('\n', ',');
  return { setting, subject: name, fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
}

/** `X509Certificate` alone reads only the first one. @throws when there is none, or one is broken */
function certificatesIn(bytes: Buffer): readonly X509Certificate[] {
  const text = bytes.toString('latin1');
  const blocks = (text.match(PEM_BLOCK) ?? []).filter((block) => block.endsWith('CERTIFICATE-----'));
  if (blocks.length === 0 || PEM_FRAGMENT.test(text.replace(PEM_BLOCK, ''))) throw new Error('not PEM');
  return blocks.map((block) => new X509Certificate(block));
}

function read<T>(
  name: string,
  path: string | null,
  context: SecretContext,
  parse: (bytes: Buffer) => T,
): { readonly name: string; readonly bytes: Uint8Array; readonly parsed: T } | null {
  if (path === null) return null;
  const { files, complain } = context;
  let bytes: Uint8Array;
  try {
    bytes = files.read(path);
    if (name === 'AETHEL_TLS_KEY_FILE' && !checkPermissions(name, path, files.exposure(path), context))
      return null;
  } catch (error) {
    complain(name, unreadable(error));
    return null;
  }
  try {
    return { name, bytes, parsed: parse(Buffer.from(bytes)) };
  } catch {
    complain(
      name,
      `${clip(path)} is not a ${name.includes('KEY') ? 'private key' : 'certificate'} in PEM, or is cut off`,
    );
    return null;
  }
}
