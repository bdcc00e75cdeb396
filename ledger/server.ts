/**
 * Implements the HTTP API of the ledger, our sample payment system. ./README.md documents the routes. Errors are
 * returned as "problem" documents (RFC 9457).
 *
 * The ledger has several *sites*. Each site decides its own payments, and records them in a hash chain of entries. The
 * nodes that vote on those entries are the site's *witnesses*. A *book* is the state that results from a site's chain.
 * An *order* is a signed command of the operator, for example to open accounts. A transfer's id contains the name of
 * the site that decides the transfer, and a deadline.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import express from 'express';
import type { Express, NextFunction, Request, Response } from 'express';
import { z } from 'zod';
import { formatEntryLine } from './archive.ts';
import { computeAccounts, areBooksConsistent, computeAgeMs } from './core/balances.ts';
import { parseDecision, type Book } from './core/book.ts';
import { Draft } from './core/draft.ts';
import {
  hasSameContent,
  MAX_DEADLINE_AHEAD_MS,
  parseDeadlineMs,
  parseDecidingSite,
  SignedOrder,
  Transfer,
} from './core/schema.ts';
import { MAX_PENDING_TRANSFERS, type Site } from './core/site.ts';
import { getQuorumSize } from './core/state.ts';
import type { ChainHead } from './signer.ts';
import { createMetricsRenderer } from './metrics.ts';
import type { Service } from './service.ts';

const HTTP_STATUS_BY_PROBLEM = {
  'bad-request': 400,
  unauthorized: 401,
  'not-found': 404,
  'id-reused': 409,
  'order-refused': 409,
  archived: 410,
  internal: 500,
  busy: 503,
  starting: 503,
  paused: 503,
  incomplete: 503,
  'wrong-clock': 503,
  'no-key': 503,
  fenced: 503,
  forked: 503,
} as const;

/** Each connection holds at most one waiting request, so this also limits the number of waiting requests. */
const MAX_CONNECTIONS = 3_072;
/** Above this number of connections that have not sent the token yet, the oldest such connection is closed. */
const MAX_UNAUTHENTICATED_CONNECTIONS = 1_024;
/**
 * How long an order waits for the order with the preceding number. If another process of the site has carried that
 * order out, this process normally learns of it within a second.
 */
const PRECEDING_ORDER_TIMEOUT_MS = 5_000;
/** How long an order, or the lookup of a decided transfer, waits for its entry to reach a node outside the site. */
const PLACEMENT_TIMEOUT_MS = 5_000;
const MAX_PROBLEM_DETAIL_LENGTH = 1_000;

const TransferBatch = z.array(Transfer).min(1).max(1_000);
/** `wait_ms` is how long a request waits for its outcome before the response reports `pending`. */
const WaitQuery = z.strictObject({ wait_ms: z.coerce.number().int().min(0).max(30_000).default(5_000) });

type TransferResult = Awaited<ReturnType<typeof submitTransfers>>[number];

/** An error that the API returns to the client as a problem document. */
class Problem extends Error {
  readonly title: keyof typeof HTTP_STATUS_BY_PROBLEM;

  constructor(title: Problem['title'], detail: string) {
    super(detail);
    this.title = title;
  }
}

/**
 * Creates the HTTP server of one ledger process. The server is not listening yet.
 *
 * @param token The bearer token that all routes except `/health` require.
 * @param onInternalError Called with each unexpected error, for which the client gets status 500.
 */
export function createLedgerServer(
  service: Service,
  token: string,
  onInternalError: (error: unknown) => void,
): Server {
  const expectedAuthorizationHash = hash('sha256', `Bearer ${token}`, 'buffer');
  const unauthenticatedSockets = new Set<Socket>();
  const app = express().disable('x-powered-by').disable('etag');

  app.get('/health', (_request, response) => {
    const { site, status, archiveAlarm } = service;
    const alarmField = archiveAlarm === null ? {} : { alarm: archiveAlarm };
    response
      .status(status.status === 'serving' ? 200 : 503)
      .json({ site: site.name, ...status, ...alarmField });
  });

  app.use((request, response, next) => {
    // The header is hashed because `timingSafeEqual` needs inputs of equal length.
    const authorizationHash = hash('sha256', request.headers.authorization ?? '', 'buffer');
    if (!timingSafeEqual(authorizationHash, expectedAuthorizationHash)) {
      response.set('WWW-Authenticate', 'Bearer');
      throw new Problem(
        'unauthorized',
        'The API token is missing or wrong. Send the header "Authorization: Bearer TOKEN", ' +
          'where TOKEN is the content of the file "token" in the directory of the site.',
      );
    }

    unauthenticatedSockets.delete(request.socket);
    next();
  });

  addAuthenticatedRoutes(app, service);

  app.use(() => {
    throw new Problem(
      'not-found',
      'This endpoint does not exist. See ledger/README.md for the list of endpoints.',
    );
  });

  app.use((error: unknown, _request: Request, response: Response, _next: NextFunction) => {
    const { title, message: detail } = toProblem(error);
    if (title === 'internal') onInternalError(error);

    const status = HTTP_STATUS_BY_PROBLEM[title];
    response.status(status).type('application/problem+json');
    response.json({ type: `urn:aethel:ledger:${title}`, title, status, detail });
  });

  const server = createServer(app);
  server.on('connection', (socket) => trackNewConnection(socket, unauthenticatedSockets));
  server.maxConnections = MAX_CONNECTIONS;
  return server;
}

/** Keeps clients without the token from using up all connections. */
function trackNewConnection(socket: Socket, unauthenticatedSockets: Set<Socket>): void {
  socket.on('close', () => unauthenticatedSockets.delete(socket));
  unauthenticatedSockets.add(socket);
  if (unauthenticatedSockets.size <= MAX_UNAUTHENTICATED_CONNECTIONS) return;

  // A set keeps the order of insertion, so its first element is the oldest connection.
  const [oldestSocket = socket] = unauthenticatedSockets;
  oldestSocket.destroy();
  unauthenticatedSockets.delete(oldestSocket);
}

function addAuthenticatedRoutes(app: Express, service: Service): void {
  const { site } = service;
  const parseJsonBody = express.json({ limit: '512kb' });
  const renderMetrics = createMetricsRenderer(service);

  app.post('/transfers', parseJsonBody, async (request, response) => {
    const isBatch = Array.isArray(request.body);
    const transfers = isBatch ? TransferBatch.parse(request.body) : [Transfer.parse(request.body)];
    const waitMs = WaitQuery.parse(request.query).wait_ms;

    const results = await submitTransfers(service, transfers, waitMs);
    const isAnyPending = results.some(({ outcome }) => outcome === 'pending');
    response.status(isAnyPending ? 202 : 200);

    // A batch reports errors for each transfer in its body. A single transfer reports its error as an HTTP error.
    const [firstResult] = results;
    if (!isBatch) throwIfErrorResult(firstResult);
    response.json(isBatch ? { transfers: results } : firstResult);
  });

  app.get('/transfers/:id', async (request, response) => {
    const id = Transfer.shape.id.parse(request.params.id);
    requireIdOfThisSite(service, id);

    const isDecided = !requireOwnBook(service).isOpenId(id);
    if (isDecided) await service.waitUntil(() => isReportable(service, id), PLACEMENT_TIMEOUT_MS);

    const result = createTransferResult(service, requireOwnBook(service), { id });
    if (result.outcome === 'pending') {
      throw new Problem(
        'not-found',
        'This process knows no outcome for this transfer id yet, but the transfer may still settle. ' +
          'Send the transfer to POST /transfers with the same id to get its outcome.',
      );
    }
    throwIfErrorResult(result);
    response.json(result);
  });

  app.get('/sites', (_request, response) => {
    response.json(describeSites(service));
  });

  app.get('/accounts', (_request, response) => {
    requireOwnBook(service);
    response.json({ ...describeSites(service), accounts: computeAccounts(listBooks(site)) });
  });

  app.get('/accounts/:name', (request, response) => {
    const { name } = request.params;
    requireOwnBook(service);
    if (!hasAccount(site, name))
      throw new Problem('not-found', 'The account does not exist. GET /accounts lists all accounts.');

    const books = listBooks(site);
    const [account] = computeAccounts(books, [name]);
    response.json({
      ...account,
      is_consistent: areBooksConsistent(books),
      age_ms: computeOtherSitesAgeMs(site),
    });
  });

  app.post('/orders', parseJsonBody, async (request, response) => {
    const signedOrder = SignedOrder.parse(request.body);
    const waitMs = WaitQuery.parse(request.query).wait_ms;

    const isDone = await executeOrder(service, signedOrder, waitMs);
    // A recovery is carried out by a process that has not started, and so copies nothing yet.
    const entry = site.book?.entries.at(-1);
    if (isDone && entry !== undefined && signedOrder.order.type !== 'recover')
      await service.waitUntil(() => service.requestPlacement(entry) !== 'undecided', PLACEMENT_TIMEOUT_MS);

    response.status(isDone ? 200 : 202).json({ outcome: isDone ? 'done' : 'pending' });
  });

  // An export consists of JSON lines. The first line is a signed statement of where the chain ends, and entries follow.
  app.get('/export', (_request, response) => {
    const { state, entries } = requireOwnBook(service);
    const time = requireTime(service, site.getAgreedTime(performance.now()));
    const head: ChainHead = { site: site.name, ...state.head, time };
    const signedHead = service.signStatement('head', JSON.stringify(head), state);

    response.type('application/jsonl').write(`${JSON.stringify(signedHead)}\n`);
    // The list is copied because it may change while the response is being sent.
    const entryStream = Readable.from([...entries]);
    entryStream.map(formatEntryLine).pipe(response);
  });

  app.get('/metrics', async (_request, response) => {
    response.type('text/plain');
    response.send(await renderMetrics());
  });
}

/** Submits the valid transfers, waits up to `waitMs` for their outcomes, and returns a result for every transfer. */
async function submitTransfers(service: Service, transfers: readonly Transfer[], waitMs: number) {
  const { site } = service;
  await catchUpIfAccountIsUnknown(service, transfers);
  const bookBefore = requireOwnBook(service);

  // An id that the site has already accepted is not validated again. It must never get the outcome `invalid`, because
  // that outcome promises that no money has moved.
  const isDecided = ({ id }: Transfer): boolean =>
    parseDecidingSite(id) === site.name && !bookBefore.isOpenId(id);
  // A process reports the outcomes that it knows even if its clock is wrong, or if it is busy.
  const time = transfers.every(isDecided) ? null : requireTime(service, site.getEntryTime(performance.now()));
  const validationErrors = transfers.map((transfer) => {
    const isAccepted = time === null || isDecided(transfer) || site.isTransferPending(transfer.id);
    return isAccepted ? null : findValidationError(site, transfer, time);
  });
  const validTransfers = transfers.filter((_, i) => validationErrors[i] === null);
  if (time !== null && site.pendingTransferCount + validTransfers.length > MAX_PENDING_TRANSFERS)
    throw new Problem(
      'busy',
      'Too many transfers are waiting for an outcome. Retry later with the same ids.',
    );

  // `service.submit` calls `areAllDecided` after each change. Each call continues at the first undecided transfer.
  let decidedCount = 0;
  const areAllDecided = (): boolean => {
    while (decidedCount < validTransfers.length) {
      const nextId = validTransfers[decidedCount]?.id ?? '';
      if (!isReportable(service, nextId)) return false;
      decidedCount += 1;
    }
    return true;
  };
  await service.submit({ type: 'submit', transfers: validTransfers }, waitMs, areAllDecided);

  const bookAfter = requireOwnBook(service);
  return transfers.map((transfer, i) => {
    const validationError = validationErrors[i] ?? null;
    if (validationError === null) return createTransferResult(service, bookAfter, transfer);
    return { outcome: 'invalid', ...transfer, detail: validationError } as const;
  });
}

/** Returns whether the id has an outcome that need not wait for a copy outside the site. */
function isReportable(service: Service, id: string): boolean {
  const { book } = service.site;
  if (book === undefined || book.isOpenId(id)) return false;

  const location = book.findOutcomeLocation(id);
  return location === undefined || service.requestPlacement(location.entry) !== 'undecided';
}

/**
 * An account that this process does not know may have been opened while the process was behind, and another process may
 * already have settled the transfer. The process therefore reads the chains before it calls such a transfer invalid.
 */
async function catchUpIfAccountIsUnknown(service: Service, transfers: readonly Transfer[]): Promise<void> {
  const { state } = requireOwnBook(service);
  const accountNames = new Set(transfers.flatMap(({ from, to }) => [from, to]));
  if ([...accountNames].every((name) => hasAccount(service.site, name))) return;

  const hasCaughtUp = await service.catchUp(state.witnesses);
  if (!hasCaughtUp)
    throw new Problem(
      'paused',
      'A transfer names an account that this process does not know, and too few nodes respond to tell whether that ' +
        'account is new. Check the nodes, and retry with the same transfer ids.',
    );
}

/** Returns why the site cannot accept this new transfer, or null if the transfer is valid. */
function findValidationError(site: Site, { id, from, to }: Transfer, nowMs: number): string | null {
  if (parseDecidingSite(id) !== site.name)
    return (
      `${id}: ${site.name} handles only transfer ids that begin with its own name. ` +
      'Send the request to the site that the id names.'
    );
  if (parseDeadlineMs(id) > nowMs + MAX_DEADLINE_AHEAD_MS) {
    return (
      `${id}: the deadline is more than ${MAX_DEADLINE_AHEAD_MS / 1_000} s in the future. ` +
      'Use an id with an earlier deadline, in Unix seconds.'
    );
  }

  const unknownAccount = [from, to].find((account) => !hasAccount(site, account));
  if (unknownAccount !== undefined)
    return `${id}: the account ${unknownAccount} does not exist. GET /accounts lists all accounts.`;
  if (from === to) return `${id}: "from" and "to" are the same account. Name two different accounts.`;
  return null;
}

/**
 * Looks up the outcome of a transfer, and returns it in the format of the API.
 *
 * @param requested The transfer that the client has sent, or only the id that the client has queried.
 */
function createTransferResult(service: Service, book: Book, requested: Transfer | Pick<Transfer, 'id'>) {
  const location = book.findOutcomeLocation(requested.id);
  if (location === undefined) {
    // An id that counts as used but cannot be found is so old that only the archive may have its outcome.
    const outcome = book.isTransferIdUsed(requested.id) ? 'archived' : 'pending';
    return { outcome, ...requested } as const;
  }

  const placement = service.requestPlacement(location.entry);
  if (placement === 'undecided') return { outcome: 'pending', ...requested } as const;

  // `sealed` is the entry in its stored form, and `index` is the transfer's position within the entry.
  const { type: _type, outcome, ...transfer } = parseDecision(location.entry.sealed, location.index);
  const isFullTransfer = 'amount' in requested;
  if (isFullTransfer && !hasSameContent(requested, transfer))
    return { outcome: 'id-reused', ...requested } as const;

  const outcomeFields =
    outcome === 'settled' ? { outcome } : ({ outcome: 'rejected', reason: outcome } as const);
  // If the name has settled with another deadline, the result describes that transfer, as its receipt does.
  const repetitionField = transfer.id === requested.id ? {} : { requested_id: requested.id };
  const isSiteOnly = placement === 'site-only';
  return {
    ...outcomeFields,
    ...transfer,
    ...repetitionField,
    site_only: isSiteOnly,
    accepted_at: new Date(location.entry.time).toISOString(),
    receipt: service.createReceipt(location, book.state, isSiteOnly),
  };
}

function throwIfErrorResult(result: TransferResult | undefined): void {
  if (result?.outcome === 'invalid') throw new Problem('bad-request', result.detail);
  if (result?.outcome === 'id-reused')
    throw new Problem(
      'id-reused',
      `${result.id}: this id or its name already belongs to a transfer with other accounts or another amount. ` +
        'Use a new name for a new transfer.',
    );
  if (result?.outcome === 'archived') {
    throw new Problem(
      'archived',
      `${result.id} is too old for the site to remember, and can no longer settle. To see whether the ` +
        'transfer settled earlier, run `npm run ledger -- find` on the exports and archives.',
    );
  }
}

/**
 * Validates an order of the operator, submits it, and waits for it. The site need not have finished starting, because a
 * site that has lost its witnesses cannot start until it has carried out the order `recover`.
 *
 * @returns True if the order has been carried out, and false if it is still pending after `waitMs`.
 */
async function executeOrder(service: Service, signedOrder: SignedOrder, waitMs: number): Promise<boolean> {
  const { site, signer } = service;
  const { order, signature } = signedOrder;
  if (!signer.isSignedByOperator(signedOrder))
    throw new Problem(
      'unauthorized',
      "The order is not signed with the key of this ledger's operator. " +
        "Send the order with `npm run ledger`, and set --dir to the operator's directory.",
    );

  // A site carries out its orders in the sequence of their numbers.
  const getCompletedOrderCount = (): number => site.book?.state.orders ?? 0;
  const isPrecedingOrderDone = (): boolean => getCompletedOrderCount() >= order.number - 1;
  const isNumberUsed = (): boolean => getCompletedOrderCount() >= order.number;
  const isThisOrderDone = (): boolean => site.book?.state.lastOrder === signature;

  await service.waitUntil(isPrecedingOrderDone, Math.min(waitMs, PRECEDING_ORDER_TIMEOUT_MS));
  if (isThisOrderDone()) return true;

  // Every order except `recover` needs the site's clocks to agree. The call throws if they do not.
  if (order.type !== 'recover') requireTime(service, site.getEntryTime(performance.now()));

  // These two orders set the site's witnesses and its signing key, so both must be usable.
  if (order.type === 'configure' || order.type === 'recover') {
    const { witnesses, public_key: newPublicKey } = order;
    if (!service.hasKey(newPublicKey))
      refuseOrder(
        order,
        'this process has no key file for the new key. Copy the file that `keygen` created into its --dir',
      );

    const reachableCount = witnesses.length - (await service.countUnreachableWitnesses(witnesses));
    if (reachableCount < getQuorumSize(witnesses.length)) {
      refuseOrder(
        order,
        'this process cannot reach a majority of the witness nodes. ' +
          'Check that they are running, and that `serve --nodes` lists their URLs',
      );
    }

    const currentWitnesses = site.book?.state.witnesses ?? [];
    const newWitnesses = witnesses.filter((witness) => !currentWitnesses.includes(witness));
    const unreachableNewCount = await service.countUnreachableWitnesses(newWitnesses);
    if (unreachableNewCount > 0)
      refuseOrder(
        order,
        'a new witness node does not respond at any URL that this process knows. ' +
          'Check --witnesses, and that the node is running and listed in `serve --nodes`',
      );
  }

  if (order.type === 'recover') {
    const recoveryProblem = service.findRecoveryProblem();
    if (recoveryProblem !== null) refuseOrder(order, recoveryProblem);
  }
  if (order.type === 'issue' && !hasAccount(site, order.account)) {
    refuseOrder(order, `the account ${order.account} does not exist. Create it with \`open-accounts\``);
  }

  // Adding the order to a throwaway draft of the next entry shows whether the ledger's rules allow it. If there is no
  // book, `requireOwnBook` is called only to throw the right problem.
  const book = site.book ?? requireOwnBook(service);
  const trialDraft = new Draft(book, Date.now());
  const ruleViolation = trialDraft.add({ type: 'order', ...signedOrder });
  if (ruleViolation !== null && !isThisOrderDone()) refuseOrder(order, ruleViolation);

  await service.submit({ type: 'order', order: signedOrder }, waitMs, isNumberUsed);
  if (isThisOrderDone()) return true;
  if (isNumberUsed())
    refuseOrder(
      order,
      'its number is already used, either by another order or by this order before a later one. ' +
        'Check GET /sites and GET /accounts before you send the order with a new number',
    );
  return false;
}

function refuseOrder(order: SignedOrder['order'], reason: string): never {
  throw new Problem('order-refused', `Order ${order.number} was refused: ${reason}.`);
}

/** Returns the body of `GET /sites`. */
function describeSites({ site, signer, status }: Service) {
  const sites = Array.from(site.books, ([name, { state }]) => ({
    name,
    ...state.head,
    orders: state.orders,
    epoch: state.epoch,
    fences: state.fences ?? [],
    public_key: state.key,
    witnesses: state.witnesses,
    // The API calls another site "frozen" if it does not respond when this site requests money from it.
    frozen: !site.isReachable(name),
    trouble: site.chainProblems.get(name) ?? null,
  }));
  return {
    ledger: signer.genesisHash,
    site: site.name,
    ...status,
    is_consistent: areBooksConsistent(listBooks(site)),
    age_ms: computeOtherSitesAgeMs(site),
    sites,
  };
}

/** Returns how outdated this process's view of the other sites may be, or null if that is unknown. */
function computeOtherSitesAgeMs(site: Site): number | null {
  const otherBooks = listBooks(site).filter((book) => book !== site.book);
  const nowMs = site.getAgreedTime(performance.now()) ?? Date.now();
  return computeAgeMs(otherBooks, Math.round(nowMs));
}

/**
 * Returns the book of this process's own site. The book is available even while the site is paused.
 *
 * @throws Problem if the book may lack payments from before the process started, if the chain has forked, if the
 *   operator has declared the site lost, or if the process lacks the key with which to sign receipts.
 */
function requireOwnBook(service: Service): Book {
  const { book, hasStarted } = service.site;
  const { status } = service;
  const isBookTrustworthy = book !== undefined && hasStarted && !['fenced', 'forked'].includes(status.status);
  if (isBookTrustworthy && service.hasKey(book.state.key)) return book;

  if (status.status === 'serving') throw new Error('a serving site has a book');
  throw new Problem(status.status, status.reason);
}

/**
 * Returns the given time, or throws a problem that explains why there is none.
 *
 * @param time The site's time, which is null if the clocks of this process and of its witnesses do not agree.
 */
function requireTime({ status }: Service, time: number | null): number {
  if (time !== null) return time;
  if (status.status !== 'serving') throw new Problem(status.status, status.reason);
  throw new Problem(
    'wrong-clock',
    'The clocks of this process and its witness nodes disagreed until a moment ago. Retry the request.',
  );
}

/** A transfer's id begins with the name of the only site that may decide the transfer. */
function requireIdOfThisSite({ site }: Service, id: string): void {
  if (parseDecidingSite(id) !== site.name)
    throw new Problem(
      'bad-request',
      `${id}: ${site.name} handles only transfer ids that begin with its own name. ` +
        'Send the request to the site that the id names.',
    );
}

/** Lists the books of all sites, as far as this process has read their chains. */
function listBooks(site: Site): readonly Book[] {
  return [...site.books.values()];
}

function hasAccount(site: Site, accountName: string): boolean {
  // Each site holds a share of an account's balance. `shares` is keyed by the account's name.
  return listBooks(site).some((book) => book.shares.has(accountName));
}

function toProblem(error: unknown): Problem {
  if (error instanceof Problem) return error;
  if (error instanceof z.ZodError) {
    return new Problem('bad-request', z.prettifyError(error).slice(0, MAX_PROBLEM_DETAIL_LENGTH));
  }

  // Express sets a 4xx `status` on errors that the request has caused, such as malformed JSON.
  const isClientError = error instanceof Error && 'status' in error && Number(error.status) < 500;
  if (isClientError) return new Problem('bad-request', error.message);

  return new Problem(
    'internal',
    'An internal error occurred, so the outcome is unknown. Retry the same request. ' +
      'The log of the ledger process has the details.',
  );
}
