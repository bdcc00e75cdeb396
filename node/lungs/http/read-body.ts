/** Reads the body of a request whose MAC covers the body's digest. */
import type { Request } from 'express';
import { EXCHANGE_BYTES_MAX, type Clock, type LungSink } from '../../ports.ts';
import type { Claim } from './claims.ts';
import { digestOf } from './member.ts';
import type { Refusal } from './refusals.ts';

export async function readBody(
  request: Request,
  { member, digest }: Claim,
  { clock, sink }: { readonly clock: Clock; readonly sink: LungSink },
  timeLimitMs: number,
): Promise<Uint8Array | Refusal> {
  if (request.headers['content-type'] !== 'application/octet-stream') return 'unsupported-media-type';
  if (Number(request.headers['content-length'] ?? 0) > EXCHANGE_BYTES_MAX) return 'too-large';
  const body = request.readableEnded ? new Uint8Array() : await allOf(request, clock, timeLimitMs);
  if (typeof body === 'string' || digestOf(body) === digest) return body;
  sink({ type: 'refused', peer: member, what: 'message', reason: 'a body that is not the signed one' });
  return 'other-body';
}

/** Resolves with a refusal when the body is too large, too slow or incomplete. */
function allOf(request: Request, clock: Clock, timeLimitMs: number): Promise<Uint8Array | Refusal> {
  return new Promise((resolve) => {
    const chunks: Uint8Array[] = [];
    let size = 0;
    const finish = (result: Uint8Array | Refusal): void => {
      cancel();
      request.off('data', take);
      resolve(result);
    };
    const take = (chunk: Uint8Array): void => {
      size += chunk.length;
      if (size > EXCHANGE_BYTES_MAX) return finish('too-large');
      chunks.push(chunk);
    };
    const cancel = clock.after(timeLimitMs, () => finish('request-timeout'));
    request.on('data', take);
    request.once('end', () => finish(Buffer.concat(chunks)));
    request.once('close', () => finish('request-timeout'));
    request.once('error', () => finish('request-timeout'));
  });
}
