/**
 * The gateway's HTTP API for customers. It authenticates nobody, which a real gateway must do.
 *
 * - `POST /payments` takes `{reference, from, to, amount}`. The status 202 promises that the gateway will send the
 *   payment to the ledger. A customer may safely repeat the request.
 * - `GET /payments/REFERENCE` returns the payment with its status.
 */
import { createServer } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import { json } from 'node:stream/consumers';
import type { Payment, PaymentStore } from './payment-store.ts';

interface Reply {
  readonly status: number;
  readonly body: object;
}

/** The ledger accepts these names in the id of a transfer. */
const NAME_PATTERN = /^[\w-]{1,64}$/;

/** @param onNewPayment Called once for each new payment, after the payment has been stored. */
export function createCustomerServer(store: PaymentStore, onNewPayment: (payment: Payment) => void): Server {
  const route = async (request: IncomingMessage): Promise<Reply> => {
    const { pathname } = new URL(request.url ?? '/', 'http://gateway');
    const call = `${request.method} ${pathname}`;
    if (call === 'POST /payments') return acceptPayment(await readPayment(request), store, onNewPayment);

    const reference = /^GET \/payments\/(.+)$/.exec(call)?.[1];
    const payment = reference === undefined ? null : store.find(reference);
    if (payment === null) return { status: 404, body: { error: 'There is no such payment.' } };
    return { status: 200, body: payment };
  };

  return createServer((request, response) => {
    void route(request)
      .catch(toFailureReply)
      .then(({ status, body }) => {
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
      });
  });
}

function acceptPayment(
  payment: Payment | null,
  store: PaymentStore,
  onNewPayment: (payment: Payment) => void,
): Reply {
  if (payment === null)
    return {
      status: 400,
      body: { error: 'Send {reference, from, to, amount}, with the amount in centavos.' },
    };

  const known = store.find(payment.reference);
  if (known === null) {
    store.add(payment);
    onNewPayment(payment);
    return { status: 202, body: { ...payment, status: 'pending' } };
  }

  const isRepetition =
    known.from === payment.from && known.to === payment.to && known.amount === payment.amount;
  if (isRepetition) return { status: 202, body: known };
  return { status: 409, body: { error: 'Another payment has this reference. Choose a new reference.' } };
}

/** Returns null if the request's body is not a valid payment. */
async function readPayment(request: IncomingMessage): Promise<Payment | null> {
  const body = await json(request).catch(() => null);
  const { reference, from, to, amount } = Object(body) as Payment;

  const hasValidNames = [reference, from, to].every(
    (name) => typeof name === 'string' && NAME_PATTERN.test(name),
  );
  const hasValidAmount = Number.isSafeInteger(amount) && amount > 0;
  return hasValidNames && hasValidAmount ? { reference, from, to, amount } : null;
}

function toFailureReply(error: unknown): Reply {
  console.error('request failed', JSON.stringify({ reason: String(error) }));
  return {
    status: 500,
    body: { error: 'The outcome is unknown. Repeat the request with the same reference.' },
  };
}
