/** Forms the Swarm and plays the steps. stack.system.ts starts this program in an empty network namespace. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseDocument } from 'yaml';
import { serveSteps } from '../support/sandboxed.ts';
import { Clients } from './clients.ts';
import { formSwarm, hasIpsec } from './machines.ts';
import { IMAGES, Stack } from './stack.ts';
import { STEPS } from './steps.ts';

const STACK = path.join(import.meta.dirname, '../../compose/stack.yml');
const [directory = '', before = '', after = ''] = process.argv.slice(2);

const machines = await formSwarm(directory);
for (const machine of machines) {
  await machine.docker(['tag', before, IMAGES.before]);
  await machine.docker(['tag', after, IMAGES.after]);
}
if (before === after) console.log('Not tested: two versions. Without OLD_IMAGE both images are the same.');
const stack = new Stack(machines, await stackFile());
await stack.createSecrets(directory);
const clients = new Clients(stack);
await serveSteps(Object.fromEntries(STEPS.map((step) => [step.name, () => playAndAudit(step)])), () =>
  stack.diagnosis(),
);

async function playAndAudit({ shape, play }: (typeof STEPS)[number]): Promise<void> {
  await stack.deploy(shape);
  const nodes = await stack.settled();
  await clients.start();
  await play({ stack, clients, nodes });
  await clients.audit(await stack.settled());
}

/** Without IPsec in the kernel, an encrypted network is created without complaint and then carries nothing. */
async function stackFile(): Promise<string> {
  if (await hasIpsec()) return STACK;
  console.log('Not tested: encryption of the overlay network. This kernel has no IPsec (ESP with AES-GCM).');
  const plain = parseDocument(readFileSync(STACK, 'utf8'), { version: '1.1' });
  plain.deleteIn(['networks', 'lattice', 'driver_opts']);
  const file = path.join(directory, 'stack.yml');
  writeFileSync(file, plain.toString());
  return file;
}
