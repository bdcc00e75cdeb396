/** One server that does nothing but answer (constant-server.ts), as a contender. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../chaos/backends/processes/free-ports.ts';
import { AS_IN_THE_IMAGE } from '../bundled-nodes.ts';
import { VALUE, type Contender } from './contender.ts';
import type { Ground } from './ground.ts';
import { bodyOf, HTTP } from './http.ts';
import { Pool } from './pool.ts';

const PROGRAM = fileURLToPath(new URL('./constant-server.ts', import.meta.url));
const START_LIMIT_MS = 30_000;

/** @param tls the file of its certificate and key, and their CA; absent: plain HTTP */
export async function startConstant(
  ground: Ground,
  name: string,
  tls?: { readonly file: string; readonly ca: string },
): Promise<Contender> {
  const [port = 0] = await freePorts(1);
  const args = [...AS_IN_THE_IMAGE, PROGRAM, String(port), ...(tls ? [tls.file] : [])];
  const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  ground.adopt(server);
  const signal = AbortSignal.any([ground.signal, AbortSignal.timeout(START_LIMIT_MS)]);
  await once(server.stdout, 'data', { signal });
  const pool = new Pool(port, HTTP, tls?.ca);
  return {
    name,
    about: 'a constant answer',
    servers: [server],
    put: async (_server, key) => {
      bodyOf(await pool.ask({ method: 'PUT', path: `/${key}`, body: `{"value":${VALUE}}` }));
    },
    has: null,
    isSettled: async () => true,
    leader: async () => 0,
    close: () => pool.close(),
  };
}
