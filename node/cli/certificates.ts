/**
 * Implements `aethel tls init` and `aethel tls client`, which create a private certificate authority and issue TLS
 * certificates for nodes and clients. A certificate and its private key share one PEM file, so a node that reloads the
 * file never sees a new certificate with an old key.
 */
// The package @peculiar/x509 requires this polyfill to be loaded first.
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { chmodSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname, join } from 'node:path';
import { TokenName } from '../config/token-file.ts';
import { CertificateError } from '../errors.ts';
import { describeFileError } from './keygen.ts';
import { createFile, replaceFile } from '../system/files.ts';

/** All TLS libraries and browsers support this algorithm. Browsers do not support Ed25519. */
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
const AUTHORITY_VALIDITY_DAYS = 3_650;
const CERTIFICATE_VALIDITY_DAYS = 365;
/** Certificates are backdated by this much, because the clock of the machine that verifies them may be behind. */
const BACKDATING_MS = 3_600_000;
const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '::1'];
/** Matches a host name, which may start with the wildcard `*.`. */
const HOST_NAME_PATTERN = /^(\*\.)?[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i;

interface CertificateAuthority {
  readonly certificate: x509.X509Certificate;
  readonly privateKey: webcrypto.CryptoKey;
}

/**
 * Creates the certificate authority unless it exists, and issues a new certificate that all nodes share.
 *
 * @param authorityDirectory Holds the authority's private key. The nodes must not be able to read this directory.
 * @param outputDirectory Receives the files `node.pem` and `ca.pem`.
 * @param hostNames The host names and IP addresses under which clients reach the nodes. The loopback names are added.
 * @returns The paths of the two files, and all names for which the certificate is valid.
 * @throws CertificateError if a name is invalid, or a file cannot be read or written.
 */
export async function initTls(
  authorityDirectory: string,
  outputDirectory: string,
  hostNames: readonly string[],
) {
  const invalidName = hostNames.find((name) => !isIpAddress(name) && !HOST_NAME_PATTERN.test(name));
  if (invalidName !== undefined)
    throw new CertificateError(
      `${invalidName} is not a host name or IP address; give a name such ` +
        'as node.example.com, without a scheme or port',
    );

  // If another command creates the authority at the same time, the first file is kept and both commands use it.
  const authorityPath = getAuthorityPath(authorityDirectory);
  if (!existsSync(authorityPath)) writePemFile(authorityPath, await createAuthorityPem(), 'keep');
  const authority = await readAuthority(authorityDirectory);

  const allNames = [...new Set([...hostNames, ...LOOPBACK_NAMES])];
  const alternativeNames = allNames.map(
    (value) => ({ type: isIpAddress(value) ? 'ip' : 'dns', value }) as const,
  );
  // Nobody can use this certificate as a client: it is for servers only, and its subject is not a valid client name.
  const nodePem = await issueCertificate(authority, 'Aethel node', [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(alternativeNames),
  ]);

  const nodePath = join(outputDirectory, 'node.pem');
  const caPath = join(outputDirectory, 'ca.pem');
  writePemFile(caPath, `${authority.certificate.toString('pem')}\n`);
  // The authority's certificate is public, so everybody may read it.
  chmodSync(caPath, 0o444);
  writePemFile(nodePath, nodePem);
  return { node: nodePath, ca: caPath, names: allNames };
}

/**
 * Issues a certificate for a client.
 *
 * @returns The certificate and its private key in PEM format.
 * @throws CertificateError if the name is invalid or the authority cannot be read.
 */
export async function createClientCertificate(
  authorityDirectory: string,
  clientName: string,
): Promise<string> {
  const parsedName = TokenName.safeParse(clientName);
  if (!parsedName.success)
    throw new CertificateError(`the name of a client ${parsedName.error.issues[0]?.message}`);

  const usage = new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]);
  const authority = await readAuthority(authorityDirectory);
  return issueCertificate(authority, clientName, [usage]);
}

function isIpAddress(name: string): boolean {
  return isIP(name) !== 0;
}

function getAuthorityPath(authorityDirectory: string): string {
  return join(authorityDirectory, 'authority.pem');
}

/** Creates a self-signed certificate for a new authority, and returns it with its private key in PEM format. */
async function createAuthorityPem(): Promise<string> {
  const keys = await generateKeyPair();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: ['Aethel Lattice authority'] }],
    ...computeValidityPeriod(AUTHORITY_VALIDITY_DAYS),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      // This is an authority, and it allows no intermediate authorities. A final `true` marks an extension as critical.
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return formatPem(certificate, keys.privateKey);
}

async function readAuthority(authorityDirectory: string): Promise<CertificateAuthority> {
  const file = getAuthorityPath(authorityDirectory);
  try {
    const pem = readFileSync(file, 'utf8');
    const keyBytes = createPrivateKey(pem).export({ type: 'pkcs8', format: 'der' });
    const privateKey = await webcrypto.subtle.importKey('pkcs8', keyBytes, ALGORITHM, false, ['sign']);
    return { certificate: new x509.X509Certificate(pem), privateKey };
  } catch (error) {
    const hint = existsSync(file)
      ? ''
      : '; check --authority, or create the authority with `aethel tls init`';
    throw new CertificateError(
      `cannot read the certificate authority ${file}: ${describeFileError(error)}${hint}`,
    );
  }
}

/** Generates a key pair, signs a certificate for it, and returns the certificate and the private key in PEM format. */
async function issueCertificate(
  authority: CertificateAuthority,
  commonName: string,
  extensions: readonly x509.Extension[],
): Promise<string> {
  const { publicKey, privateKey } = await generateKeyPair();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [commonName] }],
    issuer: authority.certificate.subjectName,
    ...computeValidityPeriod(CERTIFICATE_VALIDITY_DAYS),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: authority.privateKey,
    extensions: [
      // This is not an authority. A final `true` marks an extension as critical.
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      await x509.AuthorityKeyIdentifierExtension.create(authority.certificate.publicKey),
      ...extensions,
    ],
  });
  return formatPem(certificate, privateKey);
}

function generateKeyPair(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function computeValidityPeriod(days: number): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(Date.now() - BACKDATING_MS), notAfter: new Date(Date.now() + days * DAY_MS) };
}

function formatPem(certificate: x509.X509Certificate, privateKey: webcrypto.CryptoKey): string {
  const certificatePem = certificate.toString('pem');
  const keyPem = String(KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }));
  return `${certificatePem}\n${keyPem}`;
}

/** Writes a file atomically. A new file is readable only by its owner. */
function writePemFile(file: string, pem: string, ifExists: 'keep' | 'replace' = 'replace'): void {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    const wasCreated = createFile(file, pem);
    if (wasCreated || ifExists === 'keep') return;

    // Symbolic links are refused. Otherwise the directory's owner could plant a link, and make this command overwrite
    // any file when it runs as root.
    if (!lstatSync(file).isFile()) throw new Error('it is not a regular file');
    replaceFile(file, pem);
  } catch (error) {
    throw new CertificateError(`cannot write ${file}: ${describeFileError(error)}`);
  }
}
