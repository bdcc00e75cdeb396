/**
 * Defines the data that all sites of the ledger, a payment system, have in common: the genesis (the ledger's initial
 * configuration), the operator's orders, and the entries of each site's hash chain. Amounts are in centavos (cents),
 * and times are in ms since the epoch.
 *
 * A site is a location that makes payments on its own, and holds a share of each account's money. Each site has
 * witnesses, which are nodes of the key-value store. An entry is final once most of its site's witnesses have voted for
 * it.
 */
import { z } from 'zod';

export const MAX_SITES = 16;
export const MIN_WITNESSES = 3;
export const MAX_WITNESSES = 7;
/**
 * The most money that the genesis may create, and that each site may issue later. This limit keeps the sum of all money
 * below 2^53, so that it is always exact as a JavaScript number.
 */
export const MAX_ISSUED_CENTAVOS = Math.floor(Number.MAX_SAFE_INTEGER / (MAX_SITES + 1));
/**
 * How far in the future a transfer's deadline may be. The limit is needed because a site remembers each transfer id
 * until its deadline.
 */
export const MAX_DEADLINE_AHEAD_MS = 60_000;

const SiteName = z
  .string()
  .regex(/^[a-z][a-z0-9]{0,19}$/, 'must be 1–20 lower-case letters and digits, starting with a letter');
const AccountName = z
  .string()
  .regex(
    /^[A-Za-z0-9][\w-]{0,31}$/,
    'must be 1–32 letters, digits, _ and -, starting with a letter or digit',
  );
const Centavos = z.int().min(0);
const Hash = z.string().regex(/^[0-9a-f]{64}$/);
const PositiveInteger = z.int().min(1);
/** An Ed25519 public key, whose 32 bytes take 43 characters. */
const PublicKey = z.base64url().length(43);
/** The peer ids of the nodes that decide a site's entries by majority. */
const Witnesses = z
  .array(z.string().regex(/^[0-9A-Za-z]{1,64}$/, 'must be a peer id'))
  .min(MIN_WITNESSES, `a site needs ${MIN_WITNESSES} to ${MAX_WITNESSES} witnesses`)
  .max(MAX_WITNESSES, `a site needs ${MIN_WITNESSES} to ${MAX_WITNESSES} witnesses`)
  .refine(areDistinct, 'the witnesses must be different nodes');
/**
 * The incarnation that each witness had when it became a witness, by peer id. An incarnation is a random name that a
 * node's store gets whenever it loses records. If it changes later, the witness may have lost votes. Nodes that have
 * never lost records are not listed.
 */
const Incarnations = z.record(z.string().max(64), z.string().max(64)).optional();
const SiteDefinition = z.strictObject({
  name: SiteName,
  public_key: PublicKey,
  witnesses: Witnesses,
  incarnations: Incarnations,
});

/** The ledger's initial configuration. Its hash identifies the ledger. */
export const Genesis = z
  .strictObject({
    version: z.literal(2, 'must be 2; a ledger of release 1.0 needs the program of that release'),
    operator_key: PublicKey,
    /** A site stores a checkpoint (a snapshot of its state) after roughly this many operations. See book.ts. */
    checkpoint_every: z.int().min(1).max(40_000),
    sites: z.array(SiteDefinition).min(1).max(MAX_SITES),
    /** The `shares` of an account have one amount for each site, in the order of `sites`. */
    accounts: z.array(z.strictObject({ name: AccountName, shares: z.array(Centavos) })).max(10_000),
  })
  .refine(
    ({ sites, accounts }) => hasDistinctNames(sites) && hasDistinctNames(accounts),
    'no two sites, and no two accounts, may have the same name',
  )
  .refine(
    ({ sites, accounts }) => accounts.every(({ shares }) => shares.length === sites.length),
    'each account needs one share for each site',
  )
  .refine(
    ({ accounts }) => sum(accounts.flatMap(({ shares }) => shares)) <= MAX_ISSUED_CENTAVOS,
    `the sum of all money must be at most ${MAX_ISSUED_CENTAVOS}`,
  );
export type Genesis = z.infer<typeof Genesis>;

/** The operator's declaration that a site is lost, as another site records it. */
export const Fence = z.strictObject({
  lost_site: SiteName,
  /** This epoch of the site and all earlier ones are over. The successor begins the next. See state.ts. */
  lost_epoch: z.int().min(0),
  /** The key with which the site is to continue. It lets a second takeover notice that a first one is under way. */
  successor_key: PublicKey,
});
export type Fence = z.infer<typeof Fence>;

/**
 * The epoch of the site after the order. A takeover names it, and so must every later order that assigns a key. The
 * keys of a site can then be ranked, even against keys that an abandoned branch has assigned under higher order
 * numbers.
 */
const OrderEpoch = PositiveInteger.optional();

/** The fields that every order has. The orders to one site are numbered from 1, so that no order is executed twice. */
const commonOrderFields = { site: SiteName, number: PositiveInteger };

/**
 * An instruction from the ledger's operator to one site. There are these types:
 *
 * - `open-accounts` creates accounts. Other sites learn of the accounts when they read the entry with the order.
 * - `issue` creates new money in this site's share of an account.
 * - `add-site` adds a site. Only the first site of the genesis accepts it, so that no name is given to two sites.
 * - `configure` replaces the site's key and witnesses. The entry that contains this order is signed by the new key, but
 *   the old witnesses vote on it. The new witnesses vote from the next entry on.
 * - `recover` replaces the key and witnesses of a site whose witnesses are lost. Here the new witnesses already vote on
 *   the entry that contains the order. That entry follows the entry whose hash is `after`.
 * - `fence` declares another site lost. This site then exchanges no money with that site until a `recover` order has
 *   begun a later epoch there. Processes of the lost site stop when they read the order.
 */
export const Order = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('open-accounts'),
    ...commonOrderFields,
    names: z.array(AccountName).min(1).max(1_000),
  }),
  z.strictObject({
    type: z.literal('issue'),
    ...commonOrderFields,
    account: AccountName,
    amount: Centavos.min(1),
  }),
  z.strictObject({ type: z.literal('add-site'), ...commonOrderFields, ...SiteDefinition.shape }),
  z.strictObject({
    type: z.literal('configure'),
    ...commonOrderFields,
    public_key: PublicKey,
    witnesses: Witnesses,
    epoch: OrderEpoch,
  }),
  z.strictObject({
    type: z.literal('recover'),
    ...commonOrderFields,
    public_key: PublicKey,
    witnesses: Witnesses,
    incarnations: Incarnations,
    after: Hash,
    /** The epoch of the entry `after`. A takeover names it, because it may skip the epoch of another takeover. */
    after_epoch: z.int().min(0).optional(),
    epoch: OrderEpoch,
  }),
  z.strictObject({ type: z.literal('fence'), ...commonOrderFields, ...Fence.shape }),
]);
export type Order = z.infer<typeof Order>;
export type RecoveryOrder = Extract<Order, { type: 'recover' }>;

/** An order together with the operator's signature of it. The 64 bytes of a signature take 88 characters. */
export const SignedOrder = z.strictObject({ order: Order, signature: z.base64().length(88) });
export type SignedOrder = z.infer<typeof SignedOrder>;

/**
 * A payment that a client submits. Its id has the form `SITE.DEADLINE.NAME`.
 *
 * The id names the site that decides the transfer, because otherwise both sides of a network partition could settle it.
 * The id also contains a deadline, in seconds since the epoch, because otherwise the site would have to remember the id
 * for ever. A site settles a name only once while it remembers the name, whatever the deadline.
 */
export const Transfer = z.strictObject({
  id: z
    .string()
    .regex(
      /^[a-z][a-z0-9]{0,19}\.[1-9]\d{9}\.[\w-]{1,64}$/,
      'must be SITE.DEADLINE.NAME with the deadline in Unix seconds, such as north.1798761600.rent',
    ),
  from: AccountName,
  to: AccountName,
  amount: Centavos.min(1),
});
export type Transfer = z.infer<typeof Transfer>;

/**
 * The result of a transfer. Every outcome other than `settled` is a rejection. `funds-unreachable` means that the
 * site's own share is too small, and another site has not responded to its request for more.
 */
const Outcome = z.enum(['settled', 'no-funds', 'funds-unreachable', 'expired']);
export type Outcome = z.infer<typeof Outcome>;

/**
 * The operation that records a transfer's outcome. A settled transfer moves money from the payer's share to the payee's
 * share, both at the same site.
 */
export const Decision = z.strictObject({ type: z.literal('transfer'), ...Transfer.shape, outcome: Outcome });
export type Decision = z.infer<typeof Decision>;

/**
 * One of the three steps that move an account's money between two sites:
 *
 * - With a `request`, this site requests a part of the peer's share. An amount of 0 requests only a response.
 * - With a `grant`, this site responds to a request of the peer, and gives up the amount, which may be 0.
 * - With a `credit`, this site adds a grant of the peer to its own share.
 */
const Exchange = z.strictObject({
  type: z.enum(['request', 'grant', 'credit']),
  /** The other site. */
  peer: SiteName,
  /** The number of the request to which the step belongs. The requests of one site to one peer count from 1. */
  number: PositiveInteger,
  account: AccountName,
  amount: Centavos,
});
export type Exchange = z.infer<typeof Exchange>;

/** One item of an entry. */
export const Operation = z.discriminatedUnion('type', [
  Decision,
  Exchange,
  z.strictObject({ type: z.literal('order'), ...SignedOrder.shape }),
]);
export type Operation = z.infer<typeof Operation>;

/** The part of an entry that its site signs. */
export const EntryHeader = z.strictObject({
  site: SiteName,
  /** The entry's position in the site's chain. */
  sequence: PositiveInteger,
  /** The hash of the previous entry's header. The first entry has the hash of the genesis here. */
  previous: Hash,
  time: PositiveInteger,
  /** The root of the Merkle tree over the entry's operations. */
  root: Hash,
  /** The number of operations. */
  count: PositiveInteger,
  /** The key with which the entry is signed. */
  key: PublicKey,
});
export type EntryHeader = z.infer<typeof EntryHeader>;

/**
 * An entry in its signed and stored form. The header and each operation are kept as JSON text, so that their hashes can
 * be verified without a canonical encoding.
 */
export const SealedEntry = z.strictObject({
  header: z.string(),
  signature: z.string(),
  operations: z.array(z.string()),
});
export type SealedEntry = z.infer<typeof SealedEntry>;

/**
 * A parsed entry whose signatures and Merkle root have been verified. Whether `key` really belongs to the site can only
 * be checked against the earlier entries of the chain.
 */
export interface Entry extends EntryHeader {
  /** The hash of the entry's header. */
  readonly hash: string;
  readonly operations: readonly Operation[];
  readonly sealed: SealedEntry;
}

/** The fields from which a new entry is created and signed. */
export type EntryBody = Pick<Entry, 'site' | 'sequence' | 'previous' | 'time' | 'key' | 'operations'>;

/** Returns the name of the site that decides the transfer with this id. */
export function parseDecidingSite(id: string): string {
  return id.slice(0, id.indexOf('.'));
}

/**
 * Returns the last moment at which a site may accept the transfer with this id, in ms since the epoch. The result is
 * NaN if the string is not a transfer id.
 */
export function parseDeadlineMs(id: string): number {
  const [, deadlineSeconds] = id.split('.', 2);
  return 1_000 * Number(deadlineSeconds);
}

/** Returns the name in a transfer's id. Two ids with the same site and name stand for the same payment. */
export function parseTransferName(id: string): string {
  return id.slice(id.lastIndexOf('.') + 1);
}

/** Parses the header of an entry that has been verified. */
export function parseEntryHeader({ header }: SealedEntry): EntryHeader {
  return JSON.parse(header) as EntryHeader;
}

/** Returns whether two transfers move the same amount between the same accounts, whatever their ids. */
export function hasSameContent(a: Transfer, b: Transfer): boolean {
  return a.from === b.from && a.to === b.to && a.amount === b.amount;
}

/** Returns whether the entry contains a `recover` order. An order is always the only operation of its entry. */
export function isRecoveryEntry(entry: Entry): boolean {
  return findRecoveryOrder(entry) !== null;
}

/** Returns whether the command `take-over` has made this recovery. No other recovery names the epoch it continues. */
export function isTakeoverEntry(entry: Entry): boolean {
  return findRecoveryOrder(entry)?.after_epoch !== undefined;
}

/** Returns the entry's `recover` order, or null if it has none. */
export function findRecoveryOrder({ operations: [operation] }: Entry): RecoveryOrder | null {
  return operation?.type === 'order' && operation.order.type === 'recover' ? operation.order : null;
}

/** Returns the epoch that a recovery begins. */
export function getRecoveryEpoch({ epoch, number }: RecoveryOrder): number {
  return epoch ?? number;
}

/** Returns the epoch that the order names, or 0 if it names none. */
export function getNamedEpoch(order: Order | undefined): number {
  return order !== undefined && 'epoch' in order ? (order.epoch ?? 0) : 0;
}

/** Returns whether the entry contains a `configure` order. */
export function isConfigurationEntry(entry: Entry): boolean {
  const [operation] = entry.operations;
  return operation?.type === 'order' && operation.order.type === 'configure';
}

export function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0);
}

function hasDistinctNames(items: readonly { readonly name: string }[]): boolean {
  return areDistinct(items.map((item) => item.name));
}

function areDistinct(names: readonly string[]): boolean {
  return new Set(names).size === names.length;
}
