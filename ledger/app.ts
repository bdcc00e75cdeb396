/** The HTTP API of a site. README.md describes it. Failures are problems as in RFC 9457. */
import { hash, timingSafeEqual } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import express from 'express';
import type { NextFunction, Request, Response } from 'express';
import { z } from 'zod';
import { lineOf } from './archive.ts';
import { accountsOf, areConsistent, computeAgeMs } from './core/balances.ts';
import { decisionAt, type Book } from './core/book.ts';
import { Draft } from './core/draft.ts';
import { deadlineOf, homeOf, isSameTransfer, SignedOrder, Transfer } from './core/schema.ts';
import { WAITING_MAX, type Site } from './core/site.ts';
import { quorumOf } from './core/state.ts';
import type { Head } from './keys.ts';
import { metricsOf } from './metrics.ts';
import type { Service } from './service.ts';

const PROBLEMS = {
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
  forked: 503,
} as const;

/** A site remembers each id until its deadline. Pix allows a payment 40 s. */
const DEADLINE_MS_MAX = 60_000;
/** Each holds one waiting request at most. Of those that have shown no token, the oldest makes room for a new one. */
const CONNECTIONS_MAX = { all: 3_072, anonymous: 1_024 };
/** Another process may have carried out the order before. This one reads of it within a second. */
const EARLIER_ORDER_MS = 5_000;
const Batch = z.array(Transfer).min(1).max(1_000);
const Query = z.strictObject({ wait_ms: z.coerce.number().int().min(0).max(30_000).default(5_000) });

class Problem extends Error {
  readonly title: keyof typeof PROBLEMS;

  constructor(title: Problem['title'], detail: string) {
    super(detail);
    this.title = title;
  }
}

/** @param token the bearer token of all calls except `/health` */
export function ledgerServer(service: Service, token: string, failed: (error: unknown) => void): Server {
  const { site } = service;
  const expected = hash('sha256', `Bearer ${token}`, 'buffer');
  const [json, metrics] = [express.json({ limit: '512kb' }), metricsOf(service)];
  const books = (): readonly Book[] => [...site.books.values()];
  const app = express().disable('x-powered-by').disable('etag');
  const anonymous = new Set<Socket>();

  app.get('/health', (_request, response) => {
    const { status, archiveAlarm } = service;
    const health = { site: site.name, ...status, ...(archiveAlarm !== null && { alarm: archiveAlarm }) };
    response.status(status.status === 'serving' ? 200 : 503).json(health);
  });

  app.use((request, response, next) => {
    if (timingSafeEqual(hash('sha256', request.headers.authorization ?? '', 'buffer'), expected)) {
      anonymous.delete(request.socket);
      return next();
    }
    response.set('WWW-Authenticate', 'Bearer');
    throw new Problem('unauthorized', 'Send the token of the ledger.');
  });

  app.post('/transfers', json, async (request, response) => {
    const isBatch = Array.isArray(request.body);
    const transfers = isBatch ? Batch.parse(request.body) : [Transfer.parse(request.body)];
    const answers = await decide(service, transfers, Query.parse(request.query).wait_ms);
    response.status(answers.some(({ outcome }) => outcome === 'pending') ? 202 : 200);
    response.json(isBatch ? { transfers: answers } : unlessProblem(answers[0]));
  });

  app.get('/transfers/:id', ({ params }, response) => {
    const id = Transfer.shape.id.parse(params.id);
    requireHome(service, id);
    const answer = answerOf(service, bookOf(service), { id });
    if (answer.outcome !== 'pending') return void response.json(unlessProblem(answer));
    throw new Problem('not-found', 'This process knows no outcome of this id. Submit it to get one.');
  });

  app.get('/sites', (_request, response) => void response.json(sitesOf(service)));

  app.get('/accounts', (_request, response) => {
    bookOf(service);
    response.json({ ...sitesOf(service), accounts: accountsOf(books()) });
  });

  app.get('/accounts/:name', ({ params: { name } }, response) => {
    bookOf(service);
    if (!hasAccount(service, name)) throw new Problem('not-found', 'There is no such account.');
    response.json({
      ...accountsOf(books(), [name])[0],
      is_consistent: areConsistent(books()),
      age_ms: computePeersAgeMs(service.site),
    });
  });

  app.post('/orders', json, async (request, response) => {
    const isDone = await obey(service, SignedOrder.parse(request.body), Query.parse(request.query).wait_ms);
    response.status(isDone ? 200 : 202).json({ outcome: isDone ? 'done' : 'pending' });
  });

  app.get('/export', (_request, response) => {
    const { state, entries } = bookOf(service);
    const time = requireTime(service, site.getAgreedTime(performance.now()));
    const head: Head = { site: site.name, ...state.head, time };
    response
      .type('application/jsonl')
      .write(`${JSON.stringify(service.sign('head', JSON.stringify(head), state))}\n`);
    Readable.from([...entries])
      .map(lineOf)
      .pipe(response);
  });

  app.get('/metrics', async (_request, response) => void response.type('text/plain').send(await metrics()));

  app.use(() => {
    throw new Problem('not-found', 'There is no such call. ledger/README.md lists them.');
  });

  app.use((error: unknown, _request: Request, response: Response, _next: NextFunction) => {
    const { title, message: detail } = problemOf(error);
    if (title === 'internal') failed(error);
    const status = PROBLEMS[title];
    response.status(status).type('application/problem+json');
    response.json({ type: `urn:aethel:ledger:${title}`, title, status, detail });
  });

  const server = createServer(app).on('connection', (socket) => {
    anonymous.add(socket.on('close', () => anonymous.delete(socket)));
    const [oldest = socket] = anonymous;
    if (anonymous.size > CONNECTIONS_MAX.anonymous) anonymous.delete(oldest.destroy());
  });
  server.maxConnections = CONNECTIONS_MAX.all;
  return server;
}

async function decide(service: Service, transfers: readonly Transfer[], waitMs: number) {
  const { site } = service;
  const before = bookOf(service);
  // A refusal tells the payer that nothing has changed, so an id that the site knows is never validated again.
  const isKnown = ({ id }: Transfer): boolean => homeOf(id) === site.name && before.isUsed(id);
  if (transfers.every(isKnown)) return transfers.map((transfer) => answerOf(service, before, transfer));

  const time = requireTime(service, site.getEntryTime(performance.now()));
  const mistakes = transfers.map((one) =>
    isKnown(one) || site.isWaiting(one.id) ? null : findMistake(service, one, time),
  );
  const valid = transfers.filter((_, i) => mistakes[i] === null);
  if (site.waiting + valid.length > WAITING_MAX) throw new Problem('busy', 'Too many transfers are waiting.');
  let decided = 0;
  await service.submit({ type: 'submit', transfers: valid }, waitMs, () => {
    while (decided < valid.length && site.book?.isUsed(valid[decided]?.id ?? '')) decided += 1;
    return decided === valid.length;
  });

  const book = bookOf(service);
  return transfers.map((transfer, i) => {
    const detail = mistakes[i] ?? null;
    return detail === null
      ? answerOf(service, book, transfer)
      : ({ outcome: 'invalid', ...transfer, detail } as const);
  });
}

/** @returns why the site does not take this new transfer, or null if it does */
function findMistake(service: Service, { id, from, to }: Transfer, time: number): string | null {
  const { name } = service.site;
  if (homeOf(id) !== name) return `${id}: ${name} decides only ids with its name.`;
  if (deadlineOf(id) > time + DEADLINE_MS_MAX)
    return `${id}: the deadline is more than ${DEADLINE_MS_MAX / 1_000} s ahead.`;
  const unknown = [from, to].find((account) => !hasAccount(service, account));
  if (unknown !== undefined) return `${id}: there is no account ${unknown}.`;
  return from === to ? `${id}: from and to are the same account.` : null;
}

/** @param asked an id, or the transfer that a payer has sent under it */
function answerOf(service: Service, book: Book, asked: Transfer | Pick<Transfer, 'id'>) {
  const place = book.placeOf(asked.id);
  if (place === undefined)
    return { outcome: book.isUsed(asked.id) ? 'archived' : 'pending', ...asked } as const;
  const { type: _, outcome, ...transfer } = decisionAt(place.entry.sealed, place.index);
  if ('amount' in asked && !isSameTransfer(asked, transfer))
    return { outcome: 'id-reused', ...asked } as const;
  const acceptedAt = new Date(place.entry.time).toISOString();
  return {
    ...(outcome === 'settled' ? { outcome } : ({ outcome: 'rejected', reason: outcome } as const)),
    ...transfer,
    accepted_at: acceptedAt,
    // This alias is deprecated, because the entry may have become final much later.
    final_at: acceptedAt,
    receipt: service.receiptOf(place, book.state),
  };
}

function unlessProblem(answer?: Awaited<ReturnType<typeof decide>>[number]): object | undefined {
  if (answer?.outcome === 'invalid') throw new Problem('bad-request', answer.detail);
  if (answer?.outcome === 'id-reused')
    throw new Problem('id-reused', `${answer.id} is the id of another transfer.`);
  if (answer?.outcome !== 'archived') return answer;
  throw new Problem('archived', `${answer.id} cannot settle any more. \`ledger find\` tells whether it has.`);
}

/** It needs no started site, or a lost one could not be recovered. @returns false while the order is pending */
async function obey(service: Service, signed: SignedOrder, waitMs: number): Promise<boolean> {
  const { site, keys } = service;
  const { order, signature } = signed;
  const refuse = (why: string): never => {
    throw new Problem('order-refused', `Order ${order.number} was not carried out now: ${why}.`);
  };
  if (!keys.isOfOperator(signed))
    throw new Problem('unauthorized', "The order lacks the operator's signature.");
  const isDone = (): boolean => site.book?.state.lastOrder === signature;
  const taken = (): number => site.book?.state.orders ?? 0;
  await service.until(() => taken() >= order.number - 1, Math.min(waitMs, EARLIER_ORDER_MS));
  if (isDone()) return true;
  if (order.type !== 'recover') requireTime(service, site.getEntryTime(performance.now()));
  if (order.type === 'configure' || order.type === 'recover') {
    const { witnesses, public_key: key } = order;
    if (!service.hasKey(key)) refuse('this process has no file with the new key');
    if (witnesses.length - (await service.countUnknown(witnesses)) < quorumOf(witnesses.length))
      refuse('this process reaches too few of the witnesses; see its --nodes');
    const added = witnesses.filter((one) => site.book?.state.witnesses.includes(one) !== true);
    if ((await service.countUnknown(added)) > 0) refuse('a new witness answers at none of its --nodes');
  }
  const recoveryProblem = order.type === 'recover' ? service.findRecoveryProblem() : null;
  if (recoveryProblem !== null) refuse(recoveryProblem);
  if (order.type === 'issue' && !hasAccount(service, order.account))
    refuse(`there is no account ${order.account}`);
  const problem = new Draft(site.book ?? bookOf(service), Date.now()).add({ type: 'order', ...signed });
  if (problem !== null && !isDone()) refuse(problem);
  const isTaken = (): boolean => taken() >= order.number;
  await service.submit({ type: 'order', order: signed }, waitMs, isTaken);
  return isDone() || (isTaken() && refuse('another order has its number, or has followed it'));
}

function sitesOf({ site, keys, status }: Service) {
  const sites = Array.from(site.books, ([name, { state }]) => ({
    name,
    ...state.head,
    orders: state.orders,
    public_key: state.key,
    witnesses: state.witnesses,
    frozen: !site.isReachable(name),
    trouble: site.troubles.get(name) ?? null,
  }));
  return {
    ledger: keys.genesisHash,
    site: site.name,
    ...status,
    is_consistent: areConsistent([...site.books.values()]),
    age_ms: computePeersAgeMs(site),
    sites,
  };
}

function computePeersAgeMs(site: Site): number | null {
  const peers = [...site.books.values()].filter((book) => book !== site.book);
  return computeAgeMs(peers, Math.round(site.getAgreedTime(performance.now()) ?? Date.now()));
}

/** Our book, if it lacks no payment from before the start and can sign. A site that is only paused has one. */
function bookOf(service: Service): Book {
  const { book, hasStarted } = service.site;
  const { status } = service;
  if (book !== undefined && hasStarted && status.status !== 'forked' && service.hasKey(book.state.key))
    return book;
  throw status.status === 'serving'
    ? new Error('a serving site has a book')
    : new Problem(status.status, status.reason);
}

/** @param time null: the clocks do not agree, and the status says why */
function requireTime({ status }: Service, time: number | null): number {
  if (time !== null) return time;
  if (status.status !== 'serving') throw new Problem(status.status, status.reason);
  throw new Problem('wrong-clock', 'The clocks have only just come to agree. Repeat the request.');
}

function requireHome({ site }: Service, id: string): void {
  if (homeOf(id) !== site.name)
    throw new Problem('bad-request', `${id}: ${site.name} decides only ids with its name.`);
}

function hasAccount({ site }: Service, name: string): boolean {
  return [...site.books.values()].some(({ shares }) => shares.has(name));
}

function problemOf(error: unknown): Problem {
  if (error instanceof Problem) return error;
  if (error instanceof z.ZodError) return new Problem('bad-request', z.prettifyError(error).slice(0, 1_000));
  // Express marks errors of the request with a status.
  if (error instanceof Error && 'status' in error && Number(error.status) < 500)
    return new Problem('bad-request', error.message);
  return new Problem('internal', 'The outcome is unknown. Repeat the request.');
}
