/**
 * The kinds of caller, and who may make which request. Written from DESIGN section 5 and the table of roles in
 * docs/how-to/secure.md, so that it shares no code, and no bug, with the node.
 */
import type { LatticeCluster } from '../cluster/cluster.ts';
import type { Generated } from './generate.ts';
import { FOREIGN_KEY, SCOPE } from './variants.ts';

export interface Caller {
  readonly name: string;
  readonly token: string | null;
  readonly headers?: Readonly<Record<string, string>>;
  readonly roles: readonly string[];
}

/** `status`: any role will do. After `read:` and `write:` comes a key or a prefix; none means all keys. */
export type Right = 'status' | 'operate' | `${'read' | 'write'}:${string}`;

const EVERYTHING = ['write', 'operate'];
/** Without tokens, a node trusts its own machine. This header says that a request comes from elsewhere. */
const REMOTE = { 'x-forwarded-for': '192.0.2.1' };

/** The first one may do everything. */
export function callersOf({ apiToken, bank }: Pick<LatticeCluster, 'apiToken' | 'bank'>): readonly Caller[] {
  const everybody = bank ? [] : ['read'];
  const known = bank?.tokens ?? [{ token: apiToken, roles: EVERYTHING }];
  const guessed = `${(apiToken ?? '').slice(0, -8)}AAAAAAAA`;
  return [
    ...known.map(({ token, roles }) => ({ name: roles.join(' and '), token, roles })),
    { name: 'a stranger', token: null, headers: REMOTE, roles: everybody },
    { name: 'a wrong token', token: guessed, headers: REMOTE, roles: everybody },
    {
      name: 'a foreign web page',
      token: null,
      headers: { origin: 'https://evil.example' },
      roles: everybody,
    },
    ...(apiToken === null ? [] : [{ name: 'a local client without a token', token: null, roles: everybody }]),
  ];
}

/** All rights that a valid request needs. */
export function rightsFor({ route, tag, method, path, body = '' }: Generated): readonly Right[] {
  const query = new URLSearchParams(path.split('?')[1]);
  if (tag === 'Documents' || route === 'getHealth' || route === 'getReadiness') return [];
  if (tag === 'Operators') return route === 'backUp' ? ['operate', 'read:'] : ['operate'];
  // Events can name any key.
  if (route === 'followEvents') return ['read:'];
  if (tag !== 'Keys' || (route === 'getState' && !query.has('entries'))) return ['status'];
  if (method === 'GET' || method === 'HEAD')
    return [path.includes(encodeURIComponent(SCOPE)) ? `read:${SCOPE}` : 'read:'];
  const write = `write:${body.includes(FOREIGN_KEY) ? FOREIGN_KEY : SCOPE}` as const;
  return query.get('signatures') === '1' ? [write, 'read:'] : [write];
}

export function hasRight({ roles }: Caller, right: Right): boolean {
  if (right === 'status') return roles.length > 0;
  const [verb, key = ''] = right.split(':');
  return roles.some((role) => {
    const [own, prefix = ''] = role.split(':');
    return (own === verb || (own === 'write' && verb === 'read')) && key.startsWith(prefix);
  });
}
