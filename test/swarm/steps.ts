/**
 * What happens to the stack, and what must hold. Each step can run alone: before it, the stack is deployed in the
 * step's shape and the clients write; after it, every node must have every acknowledged write (inside.ts).
 */
import assert from 'node:assert';
import { claim } from '../support/sandboxed.ts';
import { keyUrl, talk } from '../support/talk.ts';
import type { Clients } from './clients.ts';
import type { Machine } from './machines.ts';
import { areLinked, IMAGES, SERVICE, type Node, type Stack, type Variables } from './stack.ts';

interface Scene {
  readonly stack: Stack;
  readonly clients: Clients;
  /** the nodes at the beginning of the step */
  readonly nodes: readonly Node[];
}

interface Step {
  readonly name: string;
  readonly shape: Variables;
  readonly play: (scene: Scene) => Promise<void>;
}

/** The defaults of the stack file: one node on each machine, at port 8000. */
const THREE: Variables = {};
/** One machine has room for another node, so Swarm moves a task there when it loses a machine. */
const FIVE = replicas(5);
/**
 * A task that has moved may be a sixth member. It counts before all others reach it, and for that time three survivors
 * are no majority. So these steps do not claim that every write with `w=majority` succeeds.
 */
const WHILE_A_MEMBER_JOINS = ['1', 'zones:2'] as const;

export const STEPS: readonly Step[] = [
  { name: 'deploy', shape: THREE, play: deploy },
  { name: 'cut', shape: THREE, play: cut },
  { name: 'reboot', shape: THREE, play: reboot },
  { name: 'update', shape: THREE, play: update },
  { name: 'rollback', shape: THREE, play: rollback },
  { name: 'scale', shape: replicas(3), play: scale },
  { name: 'drain', shape: FIVE, play: drain },
  { name: 'kill', shape: FIVE, play: kill },
];

function replicas(count: number): Variables {
  return {
    AETHEL_REPLICAS: String(count),
    AETHEL_REPLICAS_PER_MACHINE: String(Math.ceil(count / 3)),
    AETHEL_PUBLISHED_PORT: '0',
  };
}

async function deploy({ stack, nodes }: Scene): Promise<void> {
  claim('each machine has one node', spread(stack, nodes), [1, 1, 1]);
  const zones = nodes.map(({ status }) => status.zone);
  claim('the names of the machines give the zones', zones, ['lis', 'por', 'far']);
  for (const { machine, container, url } of nodes) {
    const key = keyUrl(url, 'stranger');
    const statuses = [(await talk(key)).status, (await talk(key, 'PUT', { value: 1 })).status];
    claim(`${machine.name}: reads and writes need the token`, statuses, [401, 401]);
    const plain = await talk(key.replace('https:', 'http:'), 'GET', undefined, stack.headers);
    claim(
      `${machine.name}: the token opens nothing without TLS`,
      /speaks TLS/.test(String(plain.body['detail'])),
      true,
    );
    const modes = await machine.docker(['exec', container, 'bash', '-c', 'stat -c %u:%a /run/secrets/*']);
    claim(`${machine.name}: only the node reads its secrets`, modes.split('\n'), [
      '1000:400',
      '1000:400',
      '1000:400',
    ]);
    const log = (await machine.docker(['logs', container])).split('\n');
    const complaints = log.filter((line) => /"level":"(warn|error)"/.test(line) && line.includes('STARTUP'));
    claim(`${machine.name}: the node starts without a warning`, complaints, []);
  }
}

async function cut({ stack, clients, nodes }: Scene): Promise<void> {
  const victim = fullest(stack, nodes);
  const setCut = async (isCut: boolean): Promise<void> => {
    for (const other of stack.machines.filter((machine) => machine !== victim)) {
      await victim.hear(other, !isCut);
      await other.hear(victim, !isCut);
    }
  };
  await setCut(true);
  const cutAtMs = performance.now();
  stack.lost.add(victim);
  await untilMachineIs('down', victim, stack);
  for (const quorum of ['majority', 'zones:2'] as const) {
    // The first of them may have been confirmed just before the cut.
    const [, ...later] = clients.attempts(victim, [quorum]).filter(({ atMs }) => atMs > cutAtMs);
    const accepted = later.filter(({ failure }) => failure === null).length;
    claim(
      `${victim.name} acknowledges none of ${later.length} writes with w=${quorum}`,
      later.length > 0 && accepted === 0 ? null : `it acknowledged ${accepted}`,
    );
  }
  claim(`${victim.name} takes writes with w=1`, await clients.write([victim], ['1']));
  await setCut(false);
  stack.lost.delete(victim);
  // Swarm has given up the task of the lost machine, and replaces it when the machine is back.
  const old = new Set(nodesOn(victim, nodes).map(({ container }) => container));
  const after = await stack.until(
    `a new task runs on ${victim.name}`,
    (now) => areLinked(now, nodes.length) && !now.some(({ container }) => old.has(container)),
  );
  claim('the same members as before', idsOf(after), idsOf(nodes));
  await clients.claimNoGapBeside(victim);
}

async function reboot({ stack, clients, nodes }: Scene): Promise<void> {
  const victim = fullest(stack, nodes);
  await killMachine(victim, stack);
  await bootMachine(victim, stack);
  claim('the same members as before', idsOf(await stack.settled()), idsOf(nodes));
  await clients.claimNoGapBeside(victim);
}

async function update({ stack, clients, nodes }: Scene): Promise<void> {
  await stack.deploy({ AETHEL_IMAGE: IMAGES.after });
  const after = await stack.until(
    'all nodes run the new image',
    (now) => areLinked(now, nodes.length) && now.every(({ image }) => image === IMAGES.after),
  );
  claim('the same members as before', idsOf(after), idsOf(nodes));
  claim('every machine takes writes again', await clients.write(stack.machines));
  const outages = outagesOf(stack, clients);
  const overlaps = outages.filter(({ fromMs }, i) => fromMs <= (outages[i - 1]?.untilMs ?? 0));
  const told = outages.map(
    ({ name, fromMs, untilMs }) => `${name} ${Math.round((untilMs - fromMs) / 1000)} s`,
  );
  claim(
    `writes fail on one machine at a time (${told.join(', ')})`,
    overlaps.map(({ name }) => name),
    [],
  );
}

async function rollback({ stack, clients, nodes }: Scene): Promise<void> {
  await stack.manage(['service', 'update', '--detach', '--env-add', 'AETHEL_NO_SUCH_SETTING=1', SERVICE]);
  const after = await stack.until(
    'Swarm has rolled the update back',
    async (now) => areLinked(now, nodes.length) && (await stack.updateState()) === 'rollback_completed',
  );
  claim('the same members as before', idsOf(after), idsOf(nodes));
  const hit = outagesOf(stack, clients).map(({ name }) => name);
  claim('writes fail on one machine only', hit.length === 1 ? null : `on ${hit.join(', ') || 'none'}`);
}

async function scale({ stack, clients, nodes }: Scene): Promise<void> {
  await stack.deploy(replicas(7));
  const seven = await stack.settled();
  claim('seven nodes are spread over the machines', spread(stack, seven), [2, 2, 3]);
  claim('the first three run on', without(containersOf(nodes), containersOf(seven)), []);
  await clients.audit(seven);
  await clients.start();
  await stack.deploy(FIVE);
  const five = await stack.settled();
  claim('five nodes are spread over the machines', spread(stack, five), [1, 2, 2]);
  claim('none of them was restarted', without(containersOf(five), containersOf(seven)), []);
  claim('every machine takes writes', await clients.write(stack.machines));
}

async function drain({ stack, clients, nodes }: Scene): Promise<void> {
  const victim = fullest(stack, nodes);
  await stack.manage(['node', 'update', '--availability', 'drain', victim.name]);
  const moved = await stack.until(
    'one task has moved, and one waits',
    (now) => areLinked(now, 4) && nodesOn(victim, now).length === 0,
  );
  await clients.claimNoGapBeside(victim, WHILE_A_MEMBER_JOINS);
  // The task that moved has left its volume behind, so it must have fetched the data from the others.
  await clients.audit(moved);
  await stack.manage(['node', 'update', '--availability', 'active', victim.name]);
  const back = idsOf(nodesOn(victim, await stack.settled()));
  const known = back.filter((id) => idsOf(nodesOn(victim, nodes)).includes(id));
  claim(`the waiting task finds a member's state on ${victim.name}`, [back.length, known.length], [1, 1]);
}

async function kill({ stack, clients, nodes }: Scene): Promise<void> {
  const victim = fullest(stack, nodes);
  await killMachine(victim, stack);
  const moved = await stack.until('one task has moved, and one waits', (now) => areLinked(now, 4));
  await clients.claimNoGapBeside(victim, WHILE_A_MEMBER_JOINS);
  // The last writes with w=1 may be on the dead machine only.
  await clients.audit(moved, ['majority', 'zones:2']);
  await bootMachine(victim, stack);
  // Swarm moves no task back. The second slot of the machine needs a sixth task.
  await stack.deploy(replicas(6));
  const after = await stack.until('six nodes are linked', (now) => areLinked(now, 6));
  claim(
    `both members of ${victim.name} are back`,
    idsOf(nodesOn(victim, after)),
    idsOf(nodesOn(victim, nodes)),
  );
}

async function killMachine(machine: Machine, stack: Stack): Promise<void> {
  await machine.kill();
  stack.lost.add(machine);
  await untilMachineIs('down', machine, stack);
}

async function bootMachine(machine: Machine, stack: Stack): Promise<void> {
  await machine.boot();
  await untilMachineIs('ready', machine, stack);
  // Its agent can be back before its manager, which may get the next command.
  await stack.until(`${machine.name} knows the leader`, () =>
    machine.docker(['node', 'ls']).then(Boolean, () => false),
  );
  stack.lost.delete(machine);
}

async function untilMachineIs(state: 'down' | 'ready', machine: Machine, stack: Stack): Promise<void> {
  const inspect = ['node', 'inspect', '--format', '{{.Status.State}}', machine.name];
  // The command fails while the managers elect a leader.
  await stack.until(
    `${machine.name} is ${state}`,
    async () => (await stack.manage(inspect).catch(String)) === state,
  );
}

interface Outage {
  readonly name: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** For each machine with failed writes, the time from the first to the last; the earliest first. */
function outagesOf(stack: Stack, clients: Clients): readonly Outage[] {
  return stack.machines
    .flatMap((machine) => {
      const times = clients.attempts(machine).flatMap(({ atMs, failure }) => (failure === null ? [] : atMs));
      if (times.length === 0) return [];
      return { name: machine.name, fromMs: Math.min(...times), untilMs: Math.max(...times) };
    })
    .toSorted((a, b) => a.fromMs - b.fromMs);
}

/** The first of the machines with the most nodes. In a new Swarm that is the leader, which is the harder loss. */
function fullest(stack: Stack, nodes: readonly Node[]): Machine {
  const [machine] = stack.machines.toSorted((a, b) => nodesOn(b, nodes).length - nodesOn(a, nodes).length);
  assert(machine !== undefined, 'a Swarm has machines');
  return machine;
}

function spread(stack: Stack, nodes: readonly Node[]): readonly number[] {
  return stack.machines.map((machine) => nodesOn(machine, nodes).length).toSorted((a, b) => a - b);
}

function nodesOn(machine: Machine, nodes: readonly Node[]): readonly Node[] {
  return nodes.filter((node) => node.machine === machine);
}

function idsOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ status }) => status.peer_id).toSorted();
}

function containersOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ container }) => container);
}

function without(all: readonly string[], some: readonly string[]): readonly string[] {
  return all.filter((one) => !some.includes(one));
}
