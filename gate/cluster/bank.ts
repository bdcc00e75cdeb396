/**
 * The set-up that we advise a bank (docs/how-to/secure.md): an operator, tokens with roles, TLS and closed reads. The
 * lab is the operator. Its key exists only in the lab's memory.
 */
import { hash, randomBytes } from 'node:crypto';
import tls from 'node:tls';
import { NodeStartError } from 'aethel-chaos/plugin';
import PQueue from 'p-queue';
import type { NodeState } from 'aethel-chaos/plugin';
import type { NodeId } from '../../node/protocol/ids.ts';
import { type MemberAction, signCertificate } from '../../node/protocol/members/certificate.ts';
import { identityFromSeed, SEED_BYTES } from '../../node/protocol/state/signature.ts';
import { asking, START_ANSWER_LIMIT_MS } from './ask-node.ts';
import { TRIAL_KEYS } from './trial-keys.ts';

/** Generated requests use the keys with this prefix. */
export const REQUEST_KEYS = `${TRIAL_KEYS}requests/`;
/** There is one token for each of these. */
const ROLES = [
  'write operate',
  'operate',
  ...['read', 'write'].flatMap((role) => [role, `${role}:${REQUEST_KEYS}`, `${role}:elsewhere/`]),
];

interface Node {
  readonly url: string;
  readonly state: NodeState;
}

export class Bank {
  /** The first one is the lab's own. */
  readonly tokens = ROLES.map((roles) => {
    const id = randomBytes(4).toString('hex');
    return { id, roles: roles.split(' '), token: `aethel_${id}_${randomBytes(32).toString('base64url')}` };
  });
  readonly apiToken = this.tokens[0]?.token ?? '';
  /** the certificate of the nodes' authority, PEM; empty before `trust` */
  authority = '';
  readonly #operator = identityFromSeed(randomBytes(SEED_BYTES));
  readonly env = { AETHEL_OPERATOR_KEY: this.#operator.id };
  readonly #admitted = new Set<string>();
  readonly #admitting = new PQueue({ concurrency: 1 });
  /** The pass of `admitNewcomers` that has not begun yet. */
  #nextAdmission: Promise<void> | null = null;
  /** The nodes that this pass will check. */
  readonly #candidates = new Set<Node>();
  #signedAt = 0;

  /** The text that `aethel token add` would write. Eight runs of that command take seconds. */
  get tokensFile(): string {
    const [salt, created] = [randomBytes(16).toString('hex'), new Date().toISOString()];
    const tokens = this.tokens.map(({ id, roles, token }) => {
      return { id, name: id, roles, salt, hash: hash('sha256', salt + token), created };
    });
    return JSON.stringify({ version: 1, tokens });
  }

  /** From now on, every client in this process accepts the nodes' certificate. */
  trust(authority: string): void {
    this.authority = authority;
    tls.setDefaultCACertificates([...tls.getCACertificates(), authority]);
  }

  /** Admits the first members in one call to one of them. @throws NodeStartError */
  async admitFirst(nodes: readonly Node[]): Promise<void> {
    const ids = await Promise.all(nodes.map((node) => this.#idOf(node)));
    if (!ids.every((id) => id !== null) || !(await this.tell('admit', ids, nodes.slice(0, 1))))
      throw new NodeStartError('the cluster', 'its first members could not be admitted', '');
  }

  /** Call it after each start of a node. It tells all members that run, because any of them may be cut off. */
  admitNewcomers(nodes: readonly Node[]): Promise<void> {
    // Nodes that start together share one pass. Each pass sends a request to every node.
    for (const node of nodes) this.#candidates.add(node);
    this.#nextAdmission ??= this.#admitting.add(async () => {
      // An idle queue starts this task at once, before its promise is assigned and other nodes can join the pass.
      await Promise.resolve();
      const candidates = [...this.#candidates];
      this.#candidates.clear();
      this.#nextAdmission = null;
      if (this.#admitted.size === 0) return;
      const running = candidates.filter(({ state }) => state === 'running');
      const ids = await Promise.all(running.map((node) => this.#idOf(node)));
      const newcomers = ids.filter((id) => id !== null).filter((id) => !this.#admitted.has(id));
      const members = running.filter((_, i) => this.#admitted.has(ids[i] ?? ''));
      if (newcomers.length > 0) await this.tell('admit', newcomers, members);
    });
    return this.#nextAdmission;
  }

  /** As `aethel member admit`, `revoke` or `forget`. @returns whether one of these nodes has accepted it */
  async tell(word: MemberAction, ids: readonly string[], at: readonly Node[]): Promise<boolean> {
    // The time is part of a certificate's sequence, and no sequence may be used twice.
    const wallMs = (this.#signedAt = Math.max(Date.now(), this.#signedAt + 1));
    const certificates = ids.map((id, i) =>
      Buffer.from(signCertificate(this.#operator, id as NodeId, word, wallMs, i).bytes).toString('base64'),
    );
    const request = { path: '/api/lattice/members', body: JSON.stringify({ certificates }) };
    const answers = await Promise.all(at.map((node) => this.#ask(node, (client) => client.send(request))));
    if (!answers.some((answer) => answer?.status === 200)) return false;
    // A revoked node stays in the set, so that it is not admitted again as a newcomer.
    for (const id of ids) this.#admitted[word === 'forget' ? 'delete' : 'add'](id);
    return true;
  }

  /** @returns null if it does not answer */
  #idOf(node: Node): Promise<string | null> {
    return this.#ask(node, async (client) => (await client.status()).peer_id);
  }

  #ask<T>({ url }: Node, question: Parameters<typeof asking<T>>[1]): Promise<T | null> {
    return asking({ url, apiToken: this.apiToken }, question, START_ANSWER_LIMIT_MS).catch(() => null);
  }
}
