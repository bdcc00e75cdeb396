/** The HTTP API of a site. README.md describes it. Failures are problems as in RFC 9457, and change nothing. */
import { hash, timingSafeEqual } from 'node:crypto';
import express from 'express';
import type { NextFunction, Request, Response } from 'express';
import { z } from 'zod';
import type { Decision } from './core/books.ts';
import { isSameTransfer, sum, Transfer } from './core/schema.ts';
import type { Service } from './service.ts';

const PROBLEMS = {
  'bad-request': 400,
  unauthorized: 401,
  'not-found': 404,
  'id-reused': 409,
  internal: 500,
  starting: 503,
  incomplete: 503,
  'wrong-genesis': 503,
} as const;

const Query = z.strictObject({ wait_ms: z.coerce.number().int().min(0).max(30_000).default(5_000) });

/** @param token the bearer token of all calls except `/health` */
export function ledgerApp(
  service: Service,
  token: string,
  failed: (error: unknown) => void,
): express.Express {
  const { site, books } = service;
  const expected = hash('sha256', `Bearer ${token}`, 'buffer');
  const answerOf = (decision: Decision): object => {
    const { id, from, to, amount, outcome } = decision;
    return outcome === 'settled'
      ? { outcome, id, from, to, amount, receipt: service.receiptOf(decision) }
      : { outcome: 'rejected', reason: outcome, id, from, to, amount };
  };
  const app = express().disable('x-powered-by').disable('etag');

  app.get('/health', (_request, response) => {
    response
      .status(service.status === 'serving' ? 200 : 503)
      .json({ site: site.name, status: service.status, reason: service.refusal?.reason });
  });

  app.use((request, response, next) => {
    const { refusal } = service;
    if (!timingSafeEqual(hash('sha256', request.headers.authorization ?? '', 'buffer'), expected))
      sendProblem(
        response.set('WWW-Authenticate', 'Bearer'),
        'unauthorized',
        'Send the token of the ledger.',
      );
    else if (refusal !== null) sendProblem(response, refusal.status, refusal.reason);
    else next();
  });

  app.post('/transfers', express.json({ limit: '1kb' }), async (request, response) => {
    const transfer = Transfer.parse(request.body);
    const { wait_ms: waitMs } = Query.parse(request.query);
    const problem = books.problemOfTransfer(transfer);
    if (problem !== null) return sendProblem(response, 'bad-request', problem);
    const decision = await service.submit(transfer, waitMs);
    if (decision === null) response.status(202).json({ outcome: 'pending', ...transfer });
    else if (isSameTransfer(decision, transfer)) response.json(answerOf(decision));
    else sendProblem(response, 'id-reused', `${transfer.id} is the id of a transfer with other content.`);
  });

  app.get('/transfers/:id', (request, response) => {
    const decision = books.decisionOf(request.params.id);
    if (decision !== undefined) response.json(answerOf(decision));
    else sendProblem(response, 'not-found', 'This site knows no outcome of this id. It may still get one.');
  });

  app.get('/accounts', (_request, response) => {
    const sites = books.sites.map((name) => ({
      name,
      sequence: books.headOf(name).sequence,
      frozen: name === site.name ? service.status !== 'serving' : !site.isReachable(name),
      violation: site.replica.violations.get(name) ?? null,
    }));
    const accounts = books.accounts.map((name) => {
      const shares = Object.fromEntries(books.sites.map((at) => [at, books.shareOf(at, name)]));
      const inTransit = sum(books.sites.map((at) => books.inTransitTo(at, name)));
      return { name, balance: sum(Object.values(shares)) + inTransit, shares, in_transit: inTransit };
    });
    response.json({ site: site.name, status: service.status, sites, accounts });
  });

  app.use((_request, response) => {
    sendProblem(
      response,
      'not-found',
      'The calls are POST /transfers, GET /transfers/ID, /accounts and /health.',
    );
  });

  app.use((error: unknown, _request: Request, response: Response, _next: NextFunction) => {
    if (error instanceof z.ZodError) return sendProblem(response, 'bad-request', z.prettifyError(error));
    // Express marks errors of the request with a status.
    if (error instanceof Error && 'status' in error && Number(error.status) < 500)
      return sendProblem(response, 'bad-request', error.message);
    failed(error);
    sendProblem(response, 'internal', 'The outcome is unknown. Repeat the request.');
  });
  return app;
}

function sendProblem(response: Response, title: keyof typeof PROBLEMS, detail: string): void {
  const status = PROBLEMS[title];
  response
    .status(status)
    .type('application/problem+json')
    .json({ type: `urn:aethel:ledger:${title}`, title, status, detail });
}
