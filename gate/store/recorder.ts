/** Performs operations with the public client, and records each one when it starts and when its outcome is known. */
import type { CallType, History } from 'aethel-chaos/plugin';
import { LatticeError, UnknownOutcomeError } from '../../client/index.ts';
import type { PutOptions, Range } from '../../client/index.ts';
import { NodeUnreachableError } from '../cluster/client.ts';
import type { FoundEntry, KeyValueClient } from '../cluster/client.ts';
import { extractLabel, PAGE_SIZE, createValueFromLabel } from '../keys.ts';
import type { Member, OtherCaller } from '../member.ts';
import { STORE } from './calls.ts';
import type { Acks, Found, Tries } from './calls.ts';

export interface WriteOptions {
  readonly ttlMs?: number;
  readonly w?: Acks;
  /** write only over this earlier write; null: only if the key has no value */
  readonly over?: Written | null;
}

export interface BatchOptions extends Pick<WriteOptions, 'ttlMs' | 'w'> {
  /** the ending of its labels, which selects the values (keys.ts) */
  readonly ending?: string;
  /** keys that it deletes too */
  readonly deleted?: readonly string[];
}

/** An acknowledged write. Times are on the history's clock. */
export interface Written {
  readonly label: string;
  readonly version: string;
  readonly invokedAt: number;
  readonly endedAt: number;
}

/** Why there is no result: `fail` is certainly not done, `info` is unknown. */
export type NotDone = 'fail' | 'info';

/** The longest wait for the members of `w`. */
const ACKS_MS = 3_000;

/** One of a node's clients. It makes one call at a time. */
export interface Client {
  readonly store: KeyValueClient;
  /** the tries of this call that had no answer (status 0), or a 5xx */
  readonly failures: { readonly at: number; readonly status: number }[];
}

export class Recorder {
  readonly #history: History;
  readonly #idle = new Map<Member, Client[]>();
  #labels = 0;
  #pause: Promise<unknown> | null = null;

  constructor(history: History) {
    this.#history = history;
  }

  /** No call begins before this has ended. */
  async pausedFor<T>(work: Promise<T>): Promise<T> {
    this.#pause = work.catch(() => undefined);
    return work.finally(() => (this.#pause = null));
  }

  get isPaused(): boolean {
    return this.#pause !== null;
  }

  /** A label that no other write has. */
  label(): string {
    this.#labels += 1;
    return `v${this.#labels}`;
  }

  async put(member: Member, key: string, options: WriteOptions = {}, label = this.label()) {
    const invokedAt = this.#history.now();
    let version = '';
    const done = await this.call(
      member,
      STORE.write,
      { key, value: label, ...recorded(options) },
      async ({ store }) => {
        const written = await store.put(key, createValueFromLabel(label), sent(options));
        ({ version } = written);
        return { acks: written.acks };
      },
    );
    if (typeof done === 'string') return done;
    return { label, version, invokedAt, endedAt: this.#history.now() } satisfies Written;
  }

  delete(member: Member, key: string, options: WriteOptions = {}) {
    return this.call(
      member,
      STORE.write,
      { key, value: null, ...recorded(options) },
      async ({ store, failures }) => {
        const written = await store.delete(key, sent(options));
        if (written !== null) return { acks: written.acks };
        // An earlier try may have deleted it.
        throw new (failures.length > 0 ? UnknownOutcomeError : LatticeError)('The key has no value.', 404);
      },
    );
  }

  batch(
    member: Member,
    keys: readonly string[],
    { deleted = [], ending = '', ...options }: BatchOptions = {},
  ) {
    const entries = [
      ...keys.map((key) => [key, this.label() + ending] as const),
      ...deleted.map((key) => [key, null] as const),
    ];
    const ttl = options.ttlMs === undefined ? {} : { ttl_ms: options.ttlMs };
    return this.call(member, STORE.batch, { entries, ...options }, async ({ store }) => {
      const { acks } = await store.batch(
        entries.map(([key, label]) =>
          label === null ? { key, delete: true } : { key, value: createValueFromLabel(label), ...ttl },
        ),
        sent(options),
      );
      return { acks };
    });
  }

  /** @param keys all that may have been written under the prefix */
  deletePrefix(member: Member, prefix: string, keys: readonly string[]) {
    const entries = keys.map((key) => [key, null] as const);
    return this.call(member, STORE.batch, { entries, prefix }, async ({ store }) => {
      await store.deletePrefix(prefix);
      return {};
    });
  }

  get(member: Member, key: string) {
    return this.call(member, STORE.read, { key }, async ({ store }) => ({
      found: foundOf(await store.get(key)),
    }));
  }

  /** @param keys all that may have been written in the range, in the order in which it lists them */
  list(member: Member, range: Range, keys: readonly string[]) {
    return this.call(member, STORE.list, { keys }, async ({ store }) => {
      const listed: [string, Found][] = [];
      // One entry too many shows the fault, and a listing that never ends must not hang the lab.
      for await (const entry of store.list(range))
        if (listed.push([entry.key, foundOf(entry)]) > keys.length) break;
      return { listed };
    });
  }

  prove(member: Member, key: string) {
    return this.call(member, STORE.prove, { key }, async () => {
      const { entry, proof } = await member.client.fetchProof(key);
      const { peer_id: signer } = await member.client.fetchStatus();
      return { found: foundOf(entry), proof, signer };
    });
  }

  /** Records one call of any type. @param act makes it, and returns its output */
  async call<Input, Output extends object>(
    member: Member | OtherCaller,
    { f }: CallType<Input, Output, unknown>,
    value: NoInfer<Input>,
    act: (client: Client) => Promise<NoInfer<Output>>,
  ): Promise<Output | NotDone> {
    if (this.#pause !== null) await this.#pause;
    const idle = this.#idle.get(member) ?? [];
    this.#idle.set(member, idle);
    const client = idle.pop() ?? this.#connect(member);
    const caller = 'caller' in member && { caller: member.caller.name };
    const call = this.#history.invoke({ f, value: { ...value, ...caller }, node: member.node.name });
    try {
      const ok = await act(client);
      call.complete('ok', { ...ok, ...triesOf(client) });
      return ok;
    } catch (error) {
      if (!(error instanceof LatticeError || error instanceof NodeUnreachableError)) throw error;
      const { status, problem } = error instanceof LatticeError ? error : { status: 0, problem: {} };
      const type =
        error instanceof UnknownOutcomeError || Reflect.get(problem, 'accepted') === true ? 'info' : 'fail';
      call.complete(type, { status, ...triesOf(client) }, error.message.slice(0, 300));
      return type;
    } finally {
      client.failures.length = 0;
      idle.push(client);
    }
  }

  #connect({ client }: Member): Client {
    const failures: Client['failures'] = [];
    const onFailedAttempt = (status: number): void => void failures.push({ at: this.#history.now(), status });
    return { store: client.createKeyValueClient({ pageSize: PAGE_SIZE, onFailedAttempt }), failures };
  }
}

export function foundOf(entry: FoundEntry | null): Found {
  if (entry === null) return { values: [], conflict: false };
  const records = [entry, ...(entry.siblings ?? [])];
  return {
    values: records.map(({ deleted, value }) => (deleted ? null : extractLabel(value))),
    conflict: entry.conflict,
    ...(entry.deleted !== true && { expires: entry.expires_at !== undefined }),
  };
}

function recorded({ over, ...plain }: WriteOptions) {
  return { ...plain, ...(over !== undefined && { expects: over?.label ?? null }) };
}

function sent({ over, ...plain }: WriteOptions): PutOptions {
  const condition =
    over === undefined ? {} : over === null ? { ifNoneMatch: '*' } : { ifMatch: over.version };
  return { ...plain, ...condition, ...(plain.w !== undefined && { timeoutMs: ACKS_MS }) };
}

function triesOf({ failures }: Client): Tries {
  if (failures.length === 0) return {};
  const times = failures.filter(({ status }) => status > 0).map(({ at }) => at);
  return { retried: true, ...(times.length > 1 && { refused: [Math.min(...times), Math.max(...times)] }) };
}
