/** Writes that every node must refuse (P7). Most would replace the value of a key, if they were accepted. */
import { NodeUnreachableError } from '../cluster/client.ts';
import type { HttpCalls, RawRequest } from '../cluster/client.ts';
import { Problem } from '../../../node/http/schemas.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';
import { STORE } from './calls.ts';

const ENTRY = '/api/lattice/entry';
const BATCH = '/api/lattice/state';

type Case = (key: string, value: string) => RawRequest;

const post = (path: string, body: unknown): RawRequest => ({ path, body: JSON.stringify(body) });

const CASES: Readonly<Record<string, Case>> = {
  'malformed JSON': (key, value) => ({ path: ENTRY, body: JSON.stringify({ key, value }).slice(0, -1) }),
  'no JSON': (key, value) => ({ ...post(ENTRY, { key, value }), headers: { 'content-type': 'text/plain' } }),
  'a body that is no UTF-8': (key, value) => ({
    path: ENTRY,
    body: Buffer.from(JSON.stringify({ key, value: `${value}\xFF` }), 'latin1'),
  }),
  'no value': (key) => post(ENTRY, { key }),
  'an unknown field': (key, value) => post(ENTRY, { key, value, ttl: 1 }),
  'a value over 64 KiB': (key, value) => post(ENTRY, { key, value: value.padEnd(65_535) }),
  'a key over 512 bytes': (key, value) => post(ENTRY, { key: key + 'é'.repeat(256), value }),
  'an empty key': (_, value) => post(ENTRY, { key: '', value }),
  'a key that is no UTF-8': (key, value) => post(ENTRY, { key: `${key}\uD800`, value }),
  'the key ..': (_, value) => post(ENTRY, { key: '..', value }),
  'a reserved key': (key, value) => post(ENTRY, { key: `\0aethel/${key}`, value }),
  'ttl_ms=-1': (key, value) => post(ENTRY, { key, value, ttl_ms: -1 }),
  'both ttl_ms and expires_at': (key, value) =>
    post(ENTRY, { key, value, ttl_ms: 60_000, expires_at: 2 ** 47 }),
  'w=0': (key, value) => post(`${ENTRY}?w=0`, { key, value }),
  'a batch with one bad entry': (key, value) =>
    post(BATCH, {
      entries: [
        { key, value },
        { key: '', value },
      ],
    }),
  'a batch with a key twice': (key, value) =>
    post(BATCH, {
      entries: [
        { key, value },
        { key, value },
      ],
    }),
  'bad percent encoding': (key, value) => ({
    ...post(`${BATCH}/${encodeURIComponent(key)}%E0`, { value }),
    method: 'PUT',
  }),
};

const WRONG_TOKEN: Case = (key, value) => ({
  ...post(ENTRY, { key, value }),
  headers: { authorization: `Bearer ${'x'.repeat(43)}` },
});

/** A refusal is a `fail` only if it is a 4xx problem. */
export async function sendBadInput(run: Session, http: HttpCalls): Promise<void> {
  const { history, recorder } = run.modules;
  const key = run.key();
  for (const [invalid, make] of Object.entries({
    ...CASES,
    ...(http.hasToken && { 'a wrong token': WRONG_TOKEN }),
  })) {
    await run.reach(run.here);
    const value = recorder.label();
    const call = history.invoke({
      f: STORE.write.f,
      value: { key, value, invalid },
      node: run.here.node.name,
    });
    const { status, type, data } = await http.send(make(key, value)).catch((error: unknown) => {
      if (error instanceof NodeUnreachableError) return { status: 0, type: '', data: error.message };
      throw error;
    });
    const problem = type.startsWith('application/problem+json') ? Problem.safeParse(data).data : undefined;
    const isRefused = problem !== undefined && status >= 400 && status < 500;
    const reason = (problem?.detail ?? JSON.stringify(data)).slice(0, 100);
    call.complete(isRefused ? 'fail' : 'info', { status }, reason);
    if (status === 0 || status > 500) throw new Abandoned();
  }
}
