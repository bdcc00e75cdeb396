/**
 * One pass through the generated requests. Every route meets every kind of caller, once for each set of rights that it
 * can need. Every other valid request is sent by one caller who may, and by one who may not. Invalid requests come with
 * all rights. Each answer is recorded as a probe (../lungs/checkers/probed.ts).
 */
import { Problem } from '../../node/http/schemas.ts';
import { pickOne, shuffle } from '../util/random.ts';
import { NodeUnreachableError } from '../cluster/client.ts';
import type { HttpCalls } from '../cluster/client.ts';
import { FACT_PREFIX } from '../keys.ts';
import type { Probe } from '../observations.ts';
import { hasRight, rightsFor } from './callers.ts';
import type { Caller } from './callers.ts';
import { generateRequests } from './generate.ts';
import type { Generated } from './generate.ts';
import { KEY, SCOPE } from './variants.ts';

export const DENIED = 'a 401 or 403 problem';
const REFUSED = 'a 4xx problem';
const SERVED = 'served';
/** The value of KEY before each request. */
const SECRET = 'only for readers';

interface Step {
  readonly request: Generated;
  readonly caller: Caller;
  readonly wanted: typeof DENIED | typeof REFUSED | typeof SERVED;
}

/** A prefix that no request has used before, with one key. */
interface Fixture {
  /** replaces the zeros of SCOPE */
  readonly digits: string;
  /** its entries, as a listing shows them */
  readonly entries: string;
}

export class Pass {
  readonly #open: Step[];
  #fixtures = 0;

  constructor(callers: readonly Caller[], random: () => number) {
    this.#open = [...shuffle(stepsOf(callers, random), random)];
  }

  /** The probes that have had no answer yet, while no `send` is under way. */
  get open(): readonly Probe[] {
    return this.#open.map((step) => probeOf(step, null));
  }

  /**
   * Sends up to `count` requests to one node. It stops at the first that the node cannot answer now, and keeps that one
   * for later. Each request follows the last at once, so the node cannot lose the fixture unnoticed.
   */
  async send(http: HttpCalls, count: number, record: (probe: Probe) => void): Promise<void> {
    let fixture: Fixture | null = null;
    for (let left = count; left > 0; left -= 1) {
      const step = this.#open.shift();
      if (step === undefined) return;
      try {
        fixture ??= await newFixture(http, String((this.#fixtures += 1)).padStart(6, '0'));
        const found = await answerTo(step, http, fixture);
        record(probeOf(step, found));
        if (!isRead(step.request) && (found === SERVED || found !== step.wanted)) fixture = null;
      } catch (error) {
        this.#open.push(step);
        if (error instanceof NodeUnreachableError) return;
        throw error;
      }
    }
  }
}

function stepsOf(callers: readonly Caller[], random: () => number): readonly Step[] {
  const crossed = new Set<string>();
  return generateRequests().flatMap((request): readonly Step[] => {
    if (!request.isValid) return callers.slice(0, 1).map((caller) => ({ request, caller, wanted: REFUSED }));
    const rights = rightsFor(request);
    const kind = [request.route, ...rights].join();
    const isFirst = crossed.size < crossed.add(kind).size;
    const allowed = callers.filter((caller) => rights.every((right) => hasRight(caller, right)));
    const others = callers.filter((caller) => !allowed.includes(caller));
    const some = (all: readonly Caller[]) => (isFirst || all.length === 0 ? all : [pickOne(all, random)]);
    const served = some(allowed).map((caller) => ({ request, caller, wanted: SERVED }) as const);
    const denied = some(others).map((caller) => ({ request, caller, wanted: DENIED }) as const);
    if (request.tag !== 'Operators' || isRead(request)) return [...served, ...denied];
    // These calls would change the cluster. An operator gets as far as the check of an unknown parameter.
    const path = `${request.path.split('?')[0]}?unknown=1`;
    const harmless = { ...request, what: `${request.what}, an unknown parameter`, path };
    return [
      ...served.map(({ caller }) => ({ request: harmless, caller, wanted: REFUSED }) as const),
      ...denied,
    ];
  });
}

/** @throws NodeUnreachableError if the answer says nothing about the request */
async function answerTo(
  { request, caller, wanted }: Step,
  http: HttpCalls,
  fixture: Fixture,
): Promise<string> {
  const { method, path, body } = request;
  const { status, type, data } = await http.send({
    method,
    path: scoped(path, fixture.digits),
    token: caller.token,
    headers: { ...request.headers, ...caller.headers },
    ...(body !== undefined && { body: Buffer.from(scoped(body, fixture.digits), 'latin1') }),
  });
  if (status > 500) throw new NodeUnreachableError(`${path}: ${status}`);
  const isProblem =
    type.startsWith('application/problem+json') && (method === 'HEAD' || Problem.safeParse(data).success);
  const text = data instanceof Buffer ? '' : JSON.stringify(data);
  const shows = (secret: string, key: string): boolean =>
    text.includes(secret) && !hasRight(caller, `read:${key}`);
  if (shows(SECRET, KEY) || shows(FACT_PREFIX, FACT_PREFIX))
    return `${status} with data that it may not read`;
  // A valid request may find no value, or wait in vain for other members.
  if (wanted === SERVED && (status < 400 || (isProblem && status === 404))) return SERVED;
  if (!isProblem || status < 400 || status === 500) return String(status);
  const found = status === 401 || status === 403 ? DENIED : REFUSED;
  if (found !== wanted) return `${status} ${Problem.safeParse(data).data?.detail ?? ''}`.slice(0, 200);
  const isUnchanged = isRead(request) || (await entriesOf(http, fixture.digits)) === fixture.entries;
  return isUnchanged ? found : `${status} and changed keys`;
}

async function newFixture(http: HttpCalls, digits: string): Promise<Fixture> {
  const body = JSON.stringify({ key: scoped(KEY, digits), value: SECRET });
  const { status } = await http.send({ path: '/api/lattice/entry', body });
  if (status >= 300) throw new NodeUnreachableError(`no fixture: ${status}`);
  return { digits, entries: await entriesOf(http, digits) };
}

async function entriesOf(http: HttpCalls, digits: string): Promise<string> {
  const { status, data } = await http.send({
    path: `/api/lattice/state?entries=1&prefix=${scoped(SCOPE, digits)}`,
  });
  if (status !== 200) throw new NodeUnreachableError(`no listing: ${status}`);
  return JSON.stringify(Reflect.get(Object(data), 'entries'));
}

function scoped(text: string, digits: string): string {
  return text.replaceAll(/(?<=requests(\/|%2F))000000/g, digits);
}

function probeOf({ request, caller, wanted }: Step, found: string | null): Probe {
  const access = isRead(request) ? 'read-access' : 'write-access';
  const check = request.isValid ? access : 'bad-input';
  return { check, what: `${request.what}, by ${caller.name}`, wanted: [wanted], found };
}

function isRead({ method }: Generated): boolean {
  return method === 'GET' || method === 'HEAD';
}
