/** A member that asks a node as real ones do, and can say or change anything. */
import { request as httpRequest } from 'node:http';
import { SYNC_PATH, WALL_CLOCK_HEADER } from '../../node/lungs/http/member-protocol.ts';
import {
  createHandshakeCredentials,
  type HandshakeCredentials,
} from '../../node/lungs/http/noise/handshake.ts';
import {
  ClientHandshake,
  type EncryptedRequest,
  type ClientSession,
} from '../../node/lungs/http/noise/client-session.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';

interface Posted {
  readonly status: number;
  readonly body: Uint8Array;
  /** headers and body, as they were on the wire */
  readonly raw: string;
}

export class HttpMember {
  readonly #url: string;
  readonly #session: ClientSession;

  private constructor(url: string, session: ClientSession) {
    this.#url = url;
    this.#session = session;
  }

  /** @param psk of the cluster's key, see `deriveMemberKey` */
  static async meet(url: string, psk: Uint8Array, signer: Signer): Promise<HttpMember> {
    return new HttpMember(url, await openSession(url, psk, createHandshakeCredentials(signer)));
  }

  /** A message of anti-entropy. */
  exchange(body: Uint8Array): EncryptedRequest {
    const headers = { [WALL_CLOCK_HEADER]: String(Date.now()) };
    return this.#session.encrypt({ head: { method: 'POST', target: SYNC_PATH, headers }, body });
  }

  /** Sends a question, and disconnects before the answer comes, or when it begins to. */
  askInVain({ bytes }: EncryptedRequest, when: 'before' | 'begun'): Promise<void> {
    return new Promise((resolve) => {
      const request = httpRequest(this.#url + SYNC_PATH, { method: 'POST', agent: false });
      request.on(when === 'begun' ? 'response' : 'finish', () => request.destroy());
      request.on('error', () => undefined);
      request.on('close', () => resolve());
      request.end(bytes);
    });
  }

  /** @returns the status inside the encrypted answer, or that of a plain one */
  async send({ bytes, decrypt }: EncryptedRequest): Promise<number> {
    const { status, body } = await post(this.#url, bytes);
    if (status !== 200) return status;
    const { status: inner } = (decrypt(body)?.head ?? {}) as { readonly status?: number };
    return inner ?? 0;
  }
}

/** @param psk of the cluster's key, see `deriveMemberKey` */
export async function openSession(
  url: string,
  psk: Uint8Array,
  credentials: HandshakeCredentials,
): Promise<ClientSession> {
  const start = new ClientHandshake(credentials, psk);
  const session = start.finish((await post(url, start.requestBody)).body, performance.now());
  if (session === null) throw new Error(`${url} does not answer as a member`);
  return session;
}

export function post(url: string, body: Uint8Array): Promise<Posted> {
  return new Promise((resolve, reject) => {
    const request = httpRequest(url + SYNC_PATH, { method: 'POST', agent: false }, (response) => {
      const chunks: Uint8Array[] = [];
      response.on('data', (chunk: Uint8Array) => chunks.push(chunk));
      response.on('error', reject);
      response.on('end', () => {
        const all = Buffer.concat(chunks);
        const raw = `${response.rawHeaders.join('\n')}\n${all.toString('latin1')}`;
        resolve({ status: response.statusCode ?? 0, body: all, raw });
      });
    });
    request.on('error', reject);
    request.end(body);
  });
}
