/**
 * `tls init` and `tls client`: a private certificate authority, and certificates for nodes and clients. A certificate
 * and its key share one file, so a node that reloads never sees one without the other.
 */
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { chmodSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname, join } from 'node:path';
import { TokenName } from '../config/token-file.ts';
import { CertificateError } from '../errors.ts';
import { reasonOf } from './keygen.ts';
import { createFile, replaceFile } from '../system/files.ts';

/** All TLS libraries and browsers support this algorithm. Browsers do not support Ed25519. */
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
const AUTHORITY_DAYS = 3_650;
const LEAF_DAYS = 365;
/** Certificates are backdated, because the verifier's clock may be behind. */
const BACKDATED_MS = 3_600_000;
const OWN_NAMES = ['localhost', '127.0.0.1', '::1'];
const HOST_NAME = /^(\*\.)?[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i;

interface Authority {
  readonly certificate: x509.X509Certificate;
  readonly key: webcrypto.CryptoKey;
}

/**
 * Makes the authority unless it exists, and a new certificate for the nodes.
 *
 * @param directory of the authority. Nodes must not be able to read it
 * @param out gets `node.pem` and `ca.pem`
 * @param names host names and addresses under which clients reach the nodes, beside the loopback
 * @throws CertificateError
 */
export async function initTls(directory: string, out: string, names: readonly string[]) {
  const wrong = names.find((name) => isIP(name) === 0 && !HOST_NAME.test(name));
  if (wrong !== undefined) throw new CertificateError(`${wrong} is not a host name or IP address`);
  // Another command may create the authority meanwhile. Both then use that one.
  if (!existsSync(authorityFile(directory))) put(authorityFile(directory), await newAuthority(), 'keep');
  const authority = await readAuthority(directory);
  const all = [...new Set([...names, ...OWN_NAMES])];
  const alternatives = all.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const files = { node: join(out, 'node.pem'), ca: join(out, 'ca.pem') };
  // The subject is not a valid client name, and the certificate cannot be used for client authentication.
  const pem = await issue(authority, 'Aethel node', [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(alternatives),
  ]);
  put(files.ca, `${authority.certificate.toString('pem')}\n`);
  chmodSync(files.ca, 0o444);
  put(files.node, pem);
  return { ...files, names: all };
}

/** @returns the certificate of a client and its key, PEM. @throws CertificateError */
export async function clientCertificate(directory: string, name: string): Promise<string> {
  const named = TokenName.safeParse(name);
  if (!named.success) throw new CertificateError(`the name of a client ${named.error.issues[0]?.message}`);
  const usage = new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]);
  return issue(await readAuthority(directory), name, [usage]);
}

function authorityFile(directory: string): string {
  return join(directory, 'authority.pem');
}

async function newAuthority(): Promise<string> {
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: ['Aethel Lattice authority'] }],
    ...validity(AUTHORITY_DAYS),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pemOf(certificate, keys.privateKey);
}

async function readAuthority(directory: string): Promise<Authority> {
  const file = authorityFile(directory);
  try {
    const text = readFileSync(file, 'utf8');
    const der = createPrivateKey(text).export({ type: 'pkcs8', format: 'der' });
    const key = await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
    return { certificate: new x509.X509Certificate(text), key };
  } catch (error) {
    const hint = existsSync(file) ? '' : '; `tls init` creates it';
    throw new CertificateError(`cannot read the authority ${file}: ${reasonOf(error)}${hint}`);
  }
}

async function issue(
  authority: Authority,
  name: string,
  extensions: readonly x509.Extension[],
): Promise<string> {
  const { publicKey, privateKey } = await newKeys();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: authority.certificate.subjectName,
    ...validity(LEAF_DAYS),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: authority.key,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      await x509.AuthorityKeyIdentifierExtension.create(authority.certificate.publicKey),
      ...extensions,
    ],
  });
  return pemOf(certificate, privateKey);
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function validity(days: number): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(Date.now() - BACKDATED_MS), notAfter: new Date(Date.now() + days * DAY_MS) };
}

function pemOf(certificate: x509.X509Certificate, key: webcrypto.CryptoKey): string {
  return `${certificate.toString('pem')}\n${String(KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }))}`;
}

function put(file: string, text: string, ifExists: 'keep' | 'replace' = 'replace'): void {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    if (createFile(file, text) || ifExists === 'keep') return;
    // Following a link would let the owner of the directory make root overwrite any file.
    if (!lstatSync(file).isFile()) throw new Error('it is not a regular file');
    replaceFile(file, text);
  } catch (error) {
    throw new CertificateError(`cannot write ${file}: ${reasonOf(error)}`);
  }
}
