/**
 * Reads and validates the PEM files that the TLS settings name: the certificate of the HTTP API, its private key, and
 * the authority that must have signed the certificates of clients. It also describes certificates that have expired or
 * will expire soon.
 */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { getErrorCode } from '../errors.ts';
import { checkPermissions, type SecretContext } from './secrets.ts';
import { redactValue, describeUnreadableSecretFile } from './values.ts';

/** The contents and the paths of the TLS files. A field is null if its setting is not set. */
export interface TlsFiles {
  /** The node's certificate, followed by any intermediate certificates. If it is null, the API uses plain HTTP. */
  readonly cert: Uint8Array | null;
  readonly key: Uint8Array | null;
  /**
   * The certificate authority that must have signed the clients' certificates. If it is null, clients need no
   * certificate.
   */
  readonly clientCa: Uint8Array | null;
  readonly certFile: string | null;
  readonly keyFile: string | null;
  readonly clientCaFile: string | null;
}

/** The period in which a certificate is valid, in ms since the epoch. */
export interface CertificateValidity {
  /** The name of the setting that points to the certificate's file. */
  readonly setting: string;
  readonly subject: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A PEM file that has been read and parsed successfully. */
interface PemFile<T> {
  readonly settingName: string;
  readonly bytes: Uint8Array;
  readonly parsed: T;
}
type CertificateFile = PemFile<readonly X509Certificate[]>;

const DAY_MS = 86_400_000;
/** The warning starts this long before a certificate expires. It is a guess at the time needed to renew one by hand. */
const EXPIRY_WARNING_DAYS = 14;
const PEM_BLOCK_PATTERN = /-----BEGIN ([A-Z0-9 ]+)-----[^-]*-----END \1-----/g;
/**
 * Matches the remains of a half-written block: a BEGIN or END line, or the start of such a line at the end of the text.
 * Other text between the blocks is allowed, as it may be a comment.
 */
const PEM_FRAGMENT_PATTERN = /-----(BEGIN|END)|(^|\n)-+[A-Z]*$/;
/**
 * Matches the key types and curves that can sign in TLS 1.3 (RFC 8446, section 4.2.3, and RFC 8734). With any other
 * key, the server would start, but every handshake would fail.
 */
const SUPPORTED_KEY_TYPE_PATTERN =
  /^(rsa|ed25519|ed448|prime256v1|secp(384|521)r1|brainpoolP(256|384|512)r1)/;

/**
 * Reads the TLS files, and reports any problems with them to the context. In the result, the content of a file that
 * cannot be read or parsed is null.
 */
export function readTls(
  context: SecretContext,
): TlsFiles & { readonly certificates: readonly CertificateValidity[] } {
  const certFile = getTlsPath('CERT', context);
  const keyFile = getTlsPath('KEY', context);
  const clientCaFile = getTlsPath('CLIENT_CA', context);

  const cert = readPemFile('AETHEL_TLS_CERT_FILE', certFile, context, parseCertificates);
  const key = readPemFile('AETHEL_TLS_KEY_FILE', keyFile, context, (bytes) => createPrivateKey(bytes));
  const clientCa = readPemFile('AETHEL_TLS_CLIENT_CA_FILE', clientCaFile, context, parseCertificates);

  const hasCertSetting = certFile !== null;
  const hasKeySetting = keyFile !== null;
  if (hasCertSetting !== hasKeySetting) {
    const missingKind = hasCertSetting ? 'KEY' : 'CERT';
    context.reportProblem(
      `AETHEL_TLS_${missingKind}_FILE`,
      'is missing: TLS needs a certificate and its key',
    );
  } else if (clientCaFile !== null && !hasCertSetting) {
    context.reportProblem('AETHEL_TLS_CLIENT_CA_FILE', 'needs AETHEL_TLS_CERT_FILE and AETHEL_TLS_KEY_FILE');
  }

  if (cert !== null && key !== null) checkKeyPair(cert, key, context);

  const certificateFiles = [cert, clientCa].filter((file) => file !== null);
  const certificates = certificateFiles.flatMap((file) => checkValidityPeriods(file, context));

  return {
    cert: cert?.bytes ?? null,
    key: key?.bytes ?? null,
    clientCa: clientCa?.bytes ?? null,
    certFile,
    keyFile,
    clientCaFile,
    certificates,
  };
}

/** Describes the first certificate that expires within the next 14 days. Returns undefined if there is none. */
export function describeExpiringCertificate(
  certificates: readonly CertificateValidity[],
  nowMs = Date.now(),
): string | undefined {
  const warningEndMs = nowMs + EXPIRY_WARNING_DAYS * DAY_MS;
  const certificate = certificates.find(({ untilMs }) => nowMs <= untilMs && untilMs < warningEndMs);
  if (certificate === undefined) return undefined;

  const remainingDays = Math.floor((certificate.untilMs - nowMs) / DAY_MS);
  return `the TLS certificate ${certificate.subject} expires in ${remainingDays} days`;
}

/** Describes the first certificate that has expired or is not valid yet. Returns undefined if there is none. */
export function describeInvalidCertificate(
  certificates: readonly CertificateValidity[],
  nowMs = Date.now(),
): string | undefined {
  const certificate = certificates.find(({ fromMs, untilMs }) => nowMs < fromMs || untilMs < nowMs);
  if (certificate === undefined) return undefined;

  const isNotValidYet = nowMs < certificate.fromMs;
  const reason = isNotValidYet ? 'is not valid before' : 'expired on';
  const date = new Date(isNotValidYet ? certificate.fromMs : certificate.untilMs);
  return `the TLS certificate ${certificate.subject} ${reason} ${date.toISOString()}`;
}

/** Returns the path in one of the TLS settings, or null if the setting is unset or blank. */
function getTlsPath(kind: string, context: SecretContext): string | null {
  const path = context.env[`AETHEL_TLS_${kind}_FILE`]?.trim();
  return path === undefined || path === '' ? null : path;
}

/** Reports a key that does not belong to the certificate, and a pair with which TLS 1.3 would not work. */
function checkKeyPair(cert: CertificateFile, key: PemFile<KeyObject>, context: SecretContext): void {
  const [nodeCertificate] = cert.parsed;
  if (nodeCertificate?.checkPrivateKey(key.parsed) === false) {
    context.reportProblem(
      'AETHEL_TLS_KEY_FILE',
      'is not the key of the certificate in AETHEL_TLS_CERT_FILE; use a ' +
        'certificate and a private key that belong together',
    );
    return;
  }

  const problem = findTlsIncompatibility(cert, key);
  if (problem !== null)
    context.reportProblem('AETHEL_TLS_CERT_FILE', `cannot be used for TLS 1.3: ${problem}`);
}

/** Returns the reason why a server cannot use this certificate and key, or null if it can. */
function findTlsIncompatibility(cert: CertificateFile, key: PemFile<KeyObject>): string | null {
  // An elliptic-curve key is identified by its curve, and any other key by its algorithm.
  const keyType = key.parsed.asymmetricKeyDetails?.namedCurve ?? key.parsed.asymmetricKeyType ?? 'unknown';
  if (!SUPPORTED_KEY_TYPE_PATTERN.test(keyType))
    return `its key is of the type ${keyType}; use an RSA, ECDSA P-256 or Ed25519 key`;

  try {
    // `createSecureContext` throws if a server would not accept the pair. The module is loaded only here, because most
    // nodes do not use TLS.
    const tls = process.getBuiltinModule('node:tls');
    tls.createSecureContext({ cert: Buffer.from(cert.bytes), key: Buffer.from(key.bytes) });
    return null;
  } catch (error) {
    return getErrorCode(error);
  }
}

/** Returns the period of validity of each certificate in a file, and warns if one is invalid now or expires soon. */
function checkValidityPeriods(file: CertificateFile, context: SecretContext): readonly CertificateValidity[] {
  const validities = file.parsed.map((certificate) => getValidity(file.settingName, certificate));

  const warning = describeInvalidCertificate(validities) ?? describeExpiringCertificate(validities);
  if (warning !== undefined) context.reportWarning(file.settingName, warning);
  return validities;
}

function getValidity(settingName: string, certificate: X509Certificate): CertificateValidity {
  // A certificate without a subject is identified by its serial number.
  const name = certificate.subject ? certificate.subject : certificate.serialNumber;
  return {
    setting: settingName,
    subject: name.replaceAll('\n', ','),
    fromMs: Date.parse(certificate.validFrom),
    untilMs: Date.parse(certificate.validTo),
  };
}

/**
 * Parses all certificates in a PEM file. The constructor of `X509Certificate` would read only the first.
 *
 * @throws If the file has no certificate, or has an incomplete or malformed one.
 */
function parseCertificates(bytes: Buffer): readonly X509Certificate[] {
  const text = bytes.toString('latin1');
  const blocks = text.match(PEM_BLOCK_PATTERN) ?? [];
  const certificateBlocks = blocks.filter((block) => block.endsWith('CERTIFICATE-----'));

  const textOutsideBlocks = text.replace(PEM_BLOCK_PATTERN, '');
  if (certificateBlocks.length === 0 || PEM_FRAGMENT_PATTERN.test(textOutsideBlocks))
    throw new Error('not PEM');
  return certificateBlocks.map((block) => new X509Certificate(block));
}

/**
 * Reads and parses the file that a setting names. Returns null if the setting is unset, or after reporting a problem.
 */
function readPemFile<T>(
  settingName: string,
  path: string | null,
  context: SecretContext,
  parse: (bytes: Buffer) => T,
): PemFile<T> | null {
  if (path === null) return null;
  const isPrivateKey = settingName === 'AETHEL_TLS_KEY_FILE';

  let bytes: Uint8Array;
  try {
    bytes = context.files.read(path);
    if (isPrivateKey) {
      // The key is refused if other users can change its file. `checkPermissions` reports that problem itself.
      const isProtected = checkPermissions(settingName, path, context.files.getExposure(path), context);
      if (!isProtected) return null;
    }
  } catch (error) {
    context.reportProblem(settingName, describeUnreadableSecretFile(error));
    return null;
  }

  try {
    return { settingName, bytes, parsed: parse(Buffer.from(bytes)) };
  } catch {
    const expectedContent = isPrivateKey ? 'private key' : 'certificate';
    context.reportProblem(
      settingName,
      `${redactValue(path)} is not a ${expectedContent} in PEM format, or is cut off; ` +
        'check that the file is the right one and is complete',
    );
    return null;
  }
}
