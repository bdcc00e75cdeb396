/**
 * Waits until the other side of an inbound connection sends data. A member that dials sends at once, so members lose no
 * time. A stranger that stays silent never gets a turn for its handshake (arrivals.ts).
 */
import type { ConnectionProtector } from './types.ts';

/** A socket after the private network's protector has wrapped it. */
type Protected = Awaited<ReturnType<ConnectionProtector['protect']>>;

/** Resolves with the first bytes, which are left to the next reader. Rejects when the connection closes. */
export function greeting(connection: Protected, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const done = (): void => {
      connection.removeEventListener('message', hear);
      connection.removeEventListener('close', gone);
      signal?.removeEventListener('abort', gone);
    };
    const hear = ({ data }: Parameters<Hearing>[0]): void => {
      done();
      connection.unshift(data);
      resolve();
    };
    const gone = (): void => {
      done();
      reject(new Error('said nothing'));
    };
    connection.addEventListener('message', hear);
    connection.addEventListener('close', gone);
    signal?.addEventListener('abort', gone);
  });
}

type Hearing = (event: { readonly data: Parameters<Protected['unshift']>[0] }) => void;
